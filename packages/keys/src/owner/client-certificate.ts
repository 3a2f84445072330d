/** A certificate with which a person proves a key to a port for named clients. */
import type { KeyObject } from 'node:crypto';
import { toPem } from '@witan/attestation';
import { unixMillis } from '@witan/core';
import { randomSerial } from '../x509/certificate-fields.ts';
import { plainName } from '../x509/certificate-parts.ts';
import { selfSignedTls } from '../x509/sign-certificate.ts';

const DAY_MS = 86_400_000;

/** Self-signed. Pods ignore its name and dates. @param key a P-256 private key */
export function clientCertificatePem(key: KeyObject): string {
  const nowMs = Date.now();
  const validity = { notBefore: unixMillis(nowMs), notAfter: unixMillis(nowMs + DAY_MS) };
  const request = { serial: randomSerial(), ...validity };
  return toPem('CERTIFICATE', selfSignedTls(plainName('witan client'), key, request));
}
