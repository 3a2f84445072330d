/** The fixture under the name that the external `cases` data set imports. */
export { MeshFixture as Stage } from './fixture.ts';
