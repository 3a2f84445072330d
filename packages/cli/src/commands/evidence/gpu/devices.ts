/** What the CLI derives from a device's report beyond the checks that Coordinators make. */
import { GPU_FIELD, gpuText, type Check, type GpuDevice } from '@witan/attestation';
import { isAllZero, toHex } from '@witan/core';

/** The claims of one device. Absent fields are not in its report. */
export type DeviceClaims = Readonly<Record<string, string | number>>;

const BOARD = { gpus: 8, switches: 4 };
const ID_BYTES = 8;

/** The IDs under which NVIDIA's service has the RIMs of a GPU. */
export function rimIdsOf({ model, report }: GpuDevice): Record<'driver' | 'vbios', string> {
  const text = (type: number): string => gpuText(report.fields.get(type)).toUpperCase();
  const board = [GPU_FIELD.project, GPU_FIELD.projectSku, GPU_FIELD.chipSku].map(text).join('_');
  const family = model === 'GH100' ? 'DRIVER_GH100' : `CC_DRIVER_${text(GPU_FIELD.chip) || model}`;
  return {
    driver: `NV_GPU_${family}_${report.driver}`,
    vbios: `NV_GPU_VBIOS_${board}_${report.vbios.replaceAll('.', '')}`,
  };
}

/** Unverified unless the evidence is genuine. */
export function claimsOf(device: GpuDevice): DeviceClaims {
  const { name, serial, report } = device;
  const hex = (type: number): string => toHex(report.fields.get(type) ?? new Uint8Array());
  const rims = isSwitch(device) ? undefined : rimIdsOf(device);
  const claims = {
    model: name,
    device: serial.toUpperCase(),
    driver: report.driver,
    vbios: report.vbios,
    driverRim: rims?.driver ?? '',
    vbiosRim: rims?.vbios ?? '',
    fwid: hex(GPU_FIELD.fwid),
    nvdec0: hex(GPU_FIELD.nvdec0),
    protectedPcie: hex(GPU_FIELD.protectedPcie),
    featureFlag: hex(GPU_FIELD.mode),
    bytesAfterSignature: report.trailingBytes,
  };
  return Object.fromEntries(Object.entries(claims).filter(([, value]) => Boolean(value)));
}

/**
 * A GPU in protected PCIe mode trusts its NVSwitches and their other GPUs, so the whole board must
 * answer. Returns no check for other devices.
 */
export function checkTopology(devices: readonly GpuDevice[]): readonly Check[] {
  const [gpus, switches] = [devices.filter((one) => !isSwitch(one)), devices.filter(isSwitch)];
  const isProtected = gpus.map(({ report }) => report.isProtectedPcie);
  if (!isProtected.includes(true)) return [];
  // An ID is the serial number without its first byte. GPUs report those of switches reversed.
  const idsOf = (list: readonly GpuDevice[]): string =>
    setOf(list.map((one) => one.serial.slice(2)));
  const passed =
    gpus.length === BOARD.gpus &&
    switches.length === BOARD.switches &&
    !isProtected.includes(false) &&
    gpus.every((gpu) => namedBy(gpu, GPU_FIELD.switchIds, Infinity, true) === idsOf(switches)) &&
    switches.every((one) => namedBy(one, GPU_FIELD.gpuIds, BOARD.gpus, false) === idsOf(gpus));
  const found = `${gpus.length} GPUs and ${switches.length} NVSwitches`;
  return [{ code: 'GPU_TOPOLOGY', passed, found }];
}

function isSwitch({ model }: GpuDevice): boolean {
  return model.startsWith('LS_');
}

function namedBy({ report }: GpuDevice, type: number, most: number, isReversed: boolean): string {
  const bytes = report.fields.get(type) ?? new Uint8Array();
  const length = Math.min(most, Math.floor(bytes.byteLength / ID_BYTES));
  const ids = Array.from({ length }, (_, at) => bytes.slice(at * ID_BYTES, (at + 1) * ID_BYTES));
  return setOf(
    ids.filter((id) => !isAllZero(id)).map((id) => toHex(isReversed ? id.toReversed() : id)),
  );
}

function setOf(ids: readonly string[]): string {
  return [...new Set(ids)].toSorted().join(' ');
}
