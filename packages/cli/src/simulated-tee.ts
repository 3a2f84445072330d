/** The interface through which development builds provide a simulated TEE. */

/** Makes simulated hardware for a cluster on Kubernetes; only development has it. */
export interface SimulatedTee {
  readonly create: (request: {
    /** Files of the Secret in use, to keep its keys. */
    readonly previousSecret?: Readonly<Record<string, string>>;
  }) => Promise<SimulatedTeeFiles>;
}

/** Files and reference values for pods with simulated hardware. */
export interface SimulatedTeeFiles {
  /** Text files of the Secret that the pods mount. */
  readonly files: Readonly<Record<string, string>>;
  /** Reference values without configuration, as in reference-values files. */
  readonly coordinatorValues: readonly Readonly<Record<string, unknown>>[];
  readonly workloadValues: readonly Readonly<Record<string, unknown>>[];
}
