/** Policies for tests. Nothing shipped imports this. */
export { policyRego } from '../src/policy/rego.ts';
