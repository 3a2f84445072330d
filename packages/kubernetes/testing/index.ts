/** Images and policies for tests. Nothing shipped imports this. */
export { policyRego } from '../src/policy/rego.ts';
export * from './images.ts';
