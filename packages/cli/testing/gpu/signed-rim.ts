/** Signs RIMs for tests. The text is written in canonical form, without the code under test. */
import { createHash, sign } from 'node:crypto';
import type { GpuFirmware } from '@witan/attestation';
import type { GpuKeyHolder } from '@witan/attestation/testing';
import { toBase64 } from '@witan/core';

const SWID = 'xmlns="http://standards.iso.org/iso/19770/-2/2015/schema.xsd"';
const DSIG = 'http://www.w3.org/2000/09/xmldsig#';
const C14N = 'http://www.w3.org/2006/12/xml-c14n11';
const MORE = 'http://www.w3.org/2001/04/xmldsig-more#';

/** The XML of a RIM. */
export function signedRim(firmware: GpuFirmware, signer: GpuKeyHolder): string {
  const resources = Object.entries(firmware.measurements).map(([index, values]) => {
    const hashes = values.map((value, at) => `Hash${at}="${value}" `).join('');
    const rest = `active="True" alternatives="${values.length}" index="${index}"`;
    return `<Resource ${hashes}${rest}></Resource>`;
  });
  const meta = `<Meta colloquialVersion="${firmware.version}" product="${firmware.model}"></Meta>`;
  const start = `<SoftwareIdentity ${SWID}>${meta}<Payload>${resources.join('\n')}</Payload>`;
  const digest = createHash('sha384').update(`${start}</SoftwareIdentity>`).digest('base64');
  const method = (name: string, uri: string): string => `<${name} Algorithm="${uri}"></${name}>`;
  const info = [
    `<SignedInfo xmlns="${DSIG}">`,
    method('CanonicalizationMethod', C14N),
    method('SignatureMethod', `${MORE}ecdsa-sha384`),
    '<Reference URI=""><Transforms>',
    method('Transform', `${DSIG}enveloped-signature`),
    method('Transform', C14N),
    '</Transforms>',
    method('DigestMethod', `${MORE}sha384`),
    `<DigestValue>${digest}</DigestValue></Reference></SignedInfo>`,
  ].join('');
  const key = { key: signer.privateKey, dsaEncoding: 'ieee-p1363' } as const;
  const value = sign('sha384', Buffer.from(info), key).toString('base64');
  const chain = signer.chain.map((der) => `<X509Certificate>${toBase64(der)}</X509Certificate>`);
  return (
    `${start}<Signature xmlns="${DSIG}">${info}<SignatureValue>${value}</SignatureValue>` +
    `<KeyInfo><X509Data>${chain.join('')}</X509Data></KeyInfo></Signature></SoftwareIdentity>`
  );
}
