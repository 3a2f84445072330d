/**
 * The configurations of this build's images, for use without a registry. A test checks them against
 * the image build.
 */
import type { ImageConfiguration } from '@witan/oci';

const USER = 65_532;

/** Programs that run in confidential pods. */
export type OwnProgram = 'coordinator' | 'initializer';

/** The configuration of an image of this build. */
export function ownImage(program: OwnProgram): ImageConfiguration {
  return {
    entrypoint: ['/usr/local/bin/node', `/opt/witan/dist/bin/witan-${program}.js`],
    command: [],
    environment: ['PATH=/usr/local/bin:/usr/bin:/bin'],
    workingDirectory: '/',
    user: { uid: USER, gid: USER, groups: [] },
    volumes: [],
  };
}
