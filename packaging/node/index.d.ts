/// <reference lib="esnext.disposable" />

/** The path of the program that came with this package. */
export const program: string;

/** Returns an empty Kafka cluster that serves. It ends with `close`, or with this process. */
export function start(options?: StartOptions): Promise<Cluster>;

export interface StartOptions {
  /** From 1, the default, to 9. */
  nodes?: number;
  /** Settings of server.properties. */
  settings?: Record<string, string | number | boolean>;
}

export interface FaultOptions {
  /** How many requests meet the fault: 1 by default, and with `Infinity` all until it is ended. */
  times?: number;
}

/** A planned fault. The faults of one API are met in the order in which they were planned. */
export interface Fault {
  /** Returns how many requests have met the fault. */
  met(): Promise<number>;
  /** Lets later requests pass. */
  end(): Promise<void>;
}

/** A URL is null if the settings turn its server off. */
export interface Cluster extends AsyncDisposable {
  /** The brokers, with commas between them. */
  readonly bootstrapServers: string;
  /** The brokers as KafkaJS takes them. */
  readonly brokers: string[];
  readonly schemaRegistryUrl: string | null;
  readonly restProxyUrl: string | null;
  readonly connectUrl: string | null;
  readonly consoleUrl: string | null;
  readonly icebergCatalogUrl: string | null;
  readonly clusterId: string;
  readonly directory: string;
  readonly nodes: { id: number; address: string; metricsUrl: string | null }[];

  /** Refuses requests, as in `fail("Produce", "NOT_ENOUGH_REPLICAS")`, or one topic or partition of them. They have no effect. */
  fail(api: string, error: string, options?: FaultOptions & { topic?: string; partition?: number }): Promise<Fault>;
  /** Carries requests out, and sends their responses late. */
  delay(api: string, ms: number, options?: FaultOptions): Promise<Fault>;
  /** Carries requests out, and closes their connections instead of responding. */
  loseAnswer(api: string, options?: FaultOptions): Promise<Fault>;
  /** Closes the connections of requests. They have no effect. */
  disconnect(api: string, options?: FaultOptions): Promise<Fault>;
  /** Stops one node or all. Their records and ports stay for `start`. */
  stop(node?: number): Promise<void>;
  /** Starts one stopped node or all, and waits until they serve, unless they are too few for a quorum. */
  start(node?: number): Promise<void>;
  /** Stops and starts one node or all. */
  restart(node?: number): Promise<void>;
  /** Returns the latest lines of the cluster's log. */
  log(): string;
  /** Ends the cluster and removes its files. */
  close(): Promise<void>;
}
