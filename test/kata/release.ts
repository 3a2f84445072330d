/** Kata's files, and the protocol definitions that its Go shim contains. */
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createFileRegistry, fromBinary, type Registry } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { FileDescriptorProtoSchema, type FileDescriptorProto } from '@bufbuild/protobuf/wkt';

/** Absolute paths in a directory into which Kata's archives were unpacked. */
export interface Release {
  readonly directory: string;
  readonly shim: string;
  readonly agent: string;
  /** Has `system`, with the agent's units. */
  readonly systemd: string;
}

/** @returns the release, or the reason why the directory cannot be used */
export function findRelease(given: string): Release | string {
  const directory = resolve(given);
  const release = {
    directory,
    shim: join(directory, 'opt/kata/bin/containerd-shim-kata-v2'),
    agent: join(directory, 'usr/bin/kata-agent'),
    systemd: join(directory, 'usr/lib/systemd'),
  };
  const units = ['kata-agent.service', 'kata-containers.target'];
  const missing = [release.shim, release.agent]
    .concat(units.map((unit) => join(release.systemd, 'system', unit)))
    .filter((path) => !existsSync(path));
  return missing.length === 0 ? release : `Kata's files are missing: ${missing.join(', ')}`;
}

/** The services of the agent and the remote hypervisor, exactly as this release defines them. */
export function protocolsOf({ shim }: Release): Registry {
  const binary = readFileSync(shim);
  const find = (name: string): FileDescriptorProto => descriptorIn(binary, name);
  const roots = ['agent.proto', 'health.proto', 'hypervisor.proto'];
  return createFileRegistry(...roots.map((name) => createFileRegistry(find(name), find)));
}

/** Go programs embed each encoded descriptor. It starts with its name and ends with its syntax. */
function descriptorIn(binary: Buffer, name: string): FileDescriptorProto {
  const [NAME, PACKAGE, SYNTAX] = [0x0a, 0x12, 12];
  const start = binary.indexOf(Buffer.from([NAME, name.length, ...Buffer.from(name), PACKAGE]));
  if (start === -1) throw new Error(`the shim has no definition of ${name}`);
  const reader = new BinaryReader(binary.subarray(start));
  let number = 0;
  while (number !== SYNTAX) {
    [number] = reader.tag();
    reader.skip(WireType.LengthDelimited);
  }
  return fromBinary(FileDescriptorProtoSchema, binary.subarray(start, start + reader.pos));
}
