/** The program's version. `npm run generate` copies it from the root package.json. */
export const VERSION = '0.5.0';
