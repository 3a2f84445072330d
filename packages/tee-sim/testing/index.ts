/** What tests need beside simulated hardware: its vendor. */
export { azureGuest, type AzureGuest } from './azure-guest.ts';
export { commonHost, commonVendor, placeCommonVendor } from './common-vendor.ts';
export { startSimulatedVendor } from './simulated-vendor.ts';
