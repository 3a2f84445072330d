/** `witan evidence show` for GPU evidence and RIMs. */
import { AttestationError, parseGpuEvidence, type Certificate } from '@witan/attestation';
import { isAllZero, toHex } from '@witan/core';
import { plain, type ShownSection } from './show-azure.ts';
import { shownCertificate, type ShownCertificate } from './show-certificates.ts';
import { claimsOf } from '../gpu/devices.ts';
import type { NvidiaDocument } from '../../../evidence/nvidia-documents.ts';
import { parseRim } from '../gpu/rim.ts';

interface Shown {
  readonly sections: readonly ShownSection[];
  readonly certificates: readonly ShownCertificate[];
}

/** A malformed document gets one section with the error. */
export function showNvidia({ kind, format, bytes }: NvidiaDocument): Shown {
  try {
    return kind === 'rim' ? showRim(bytes) : showDevices(bytes);
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    return { sections: [{ title: format, fields: [], error }], certificates: [] };
  }
}

function showDevices(bytes: Uint8Array): Shown {
  const { devices } = parseGpuEvidence(bytes);
  const sections = devices.map((device, at) => ({
    title: `Device ${at + 1}`,
    fields: [
      ...Object.entries(claimsOf(device)).map(([name, value]) => plain(name, String(value))),
      plain('nonce', toHex(device.report.nonce)),
      ...[...device.report.measurements]
        .filter(([, value]) => !isAllZero(value))
        .map(([index, value]) => plain(`measurement ${index}`, toHex(value))),
    ],
  }));
  const all = devices.flatMap(({ chain }, at) => shownChain(`device ${at + 1}`, chain));
  const isFirst = ({ sha256 }: ShownCertificate, at: number): boolean =>
    all.findIndex((other) => other.sha256 === sha256) === at;
  return { sections, certificates: all.filter(isFirst) };
}

function showRim(bytes: Uint8Array): Shown {
  const { firmware, chain } = parseRim(bytes);
  const fields = [
    plain('model', firmware.model),
    plain('version', firmware.version),
    ...Object.entries(firmware.measurements).flatMap(([index, values]) =>
      values.map((value) => plain(`measurement ${index}`, value)),
    ),
  ];
  return { sections: [{ title: 'Firmware', fields }], certificates: shownChain('signer', chain) };
}

function shownChain(place: string, chain: readonly Certificate[]): readonly ShownCertificate[] {
  return chain.map(({ der }, at) => shownCertificate(`${place}, ${at + 1}`, der));
}
