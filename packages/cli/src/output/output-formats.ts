/** Values of `--output`. */
export const OUTPUT_FORMATS = ['text', 'wide', 'json', 'yaml', 'name'] as const;

/** An output format. */
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];
