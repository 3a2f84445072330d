/** The layout of the report that Azure's paravisor writes; `hcl-report.ts` parses it. */

/** Where each part begins, in bytes. */
export const HCL_OFFSETS = {
  magic: 0,
  version: 4,
  reportSize: 8,
  requestType: 12,
  status: 16,
  reserved: 20,
  hardwareReport: 32,
  dataSize: 1216,
  dataVersion: 1220,
  reportType: 1224,
  hashType: 1228,
  runtimeDataSize: 1232,
  runtimeData: 1236,
} as const;
