/** The manifest's settings for JWT-SVIDs. */
import type { JsonFields } from '@witan/core';

const ISSUER_CHARS_MAX = 255;
/** A pattern, because replicas must agree, and the URL parser differs between Node versions. */
const ISSUER = /^https:\/\/[a-z0-9][a-z0-9.-]*(:[1-9][0-9]{0,4})?(\/[\w~-][\w.~-]*)*$/;

/** Reads `tokenIssuer`, an issuer identifier of OpenID Connect. @throws ManifestError */
export function parseTokenIssuer(top: JsonFields): string | undefined {
  const field = top.optional('tokenIssuer');
  if (field === undefined) return undefined;
  const issuer = field.string();
  if (issuer.length <= ISSUER_CHARS_MAX && ISSUER.test(issuer)) return issuer;
  throw field.invalid(
    `an https URL of at most ${ISSUER_CHARS_MAX} characters, with a lower-case host and ` +
      'without a query or a trailing slash',
  );
}
