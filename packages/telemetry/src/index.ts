/**
 * Structured logs, metrics and the status page. All log field and metric names are defined here.
 */
export * from './cluster-page.ts';
export * from './errors.ts';
export * from './logger.ts';
export * from './metrics.ts';
export * from './metric-table.ts';
export * from './names.ts';
export * from './page-overview.ts';
export * from './page-style.ts';
export * from './printable.ts';
export { drawCallGraph, type Drawing, type GraphEdge } from './call-graph.ts';
