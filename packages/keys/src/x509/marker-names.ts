/** OIDs and organization names that mark certificates; see simulated-marker.ts. */

/**
 * Object identifier of the extension by which the first release marked a simulated cluster: 2.25
 * (ITU-T X.667: an arc anybody owns by UUID) and the UUID 65f7cf38-d6b8-4aee-9375-607251aa0747.
 */
export const SIMULATED_TEE_OID = '2.25.135538727860352250590759471312940959559';

/** OID of the `nsComment` extension, which every TLS library ignores. */
export const COMMENT_OID = '2.16.840.1.113730.1.13';

/** Organization (O) in the subject of a certificate of a simulated cluster. */
export const SIMULATED_ORGANIZATION = 'Witan SIMULATED TEE';

/** Organization (O) in the subject of every other certificate. */
export const ORGANIZATION = 'Witan';
