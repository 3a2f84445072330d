/**
 * Splits the bytes of a gRPC request into messages, in place of the reader of grpc-js. That one
 * keeps an object for every HTTP/2 frame and decompresses any number of messages at once, so a few
 * bytes can cost it any amount of memory (I10).
 */
import { TransportError } from '../errors.ts';

/** A compression flag and a 32-bit length. */
const PREFIX_BYTES = 5;
/** Each message becomes several objects, however short it is. */
const MESSAGES_PER_CHUNK_MAX = 256;

/** What a reader accepts, and where it reports its memory. */
export interface ReaderOptions {
  readonly messageBytesMax: number;
  /** Whether the request may have several messages. */
  readonly isStream: boolean;
  /**
   * Called before memory is allocated. A stream's message is released, with a negative number, when
   * it is complete; the single message of another request is kept until the call ends.
   */
  readonly hold: (bytes: number) => void;
}

export class MessageReader {
  readonly #options: ReaderOptions;
  readonly #prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  /** The prefix until it is complete, then the whole message. */
  #target: Buffer = this.#prefix;
  #filled = 0;
  #hasMessage = false;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  /**
   * @returns the messages that `chunk` completes, each with its prefix
   * @throws TransportError REQUEST_FRAMING_REFUSED
   */
  write(chunk: Buffer): Buffer[] {
    const messages: Buffer[] = [];
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(this.#target, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#target === this.#prefix && this.#filled === PREFIX_BYTES) this.#begin();
      if (this.#filled < this.#target.length) continue;
      if (messages.push(this.#target) > MESSAGES_PER_CHUNK_MAX) {
        throw refused(`at most ${MESSAGES_PER_CHUNK_MAX} messages in a frame`, 'more');
      }
      if (this.#options.isStream) this.#options.hold(-this.#target.length);
      this.#target = this.#prefix;
      this.#filled = 0;
    }
    return messages;
  }

  #begin(): void {
    const { messageBytesMax, isStream, hold } = this.#options;
    const length = this.#prefix.readUInt32BE(1);
    if (this.#prefix[0] !== 0) throw refused('an uncompressed message', 'a compressed one');
    if (length > messageBytesMax) throw refused(`at most ${messageBytesMax} bytes`, length);
    if (this.#hasMessage && !isStream) throw refused('one message', 'several');
    this.#hasMessage = true;
    hold(PREFIX_BYTES + length);
    this.#target = Buffer.allocUnsafe(PREFIX_BYTES + length);
    this.#prefix.copy(this.#target);
  }
}

/** grpc-js sends the message to the caller, with the status RESOURCE_EXHAUSTED. */
function refused(expected: string, found: string | number): TransportError {
  const message = `request refused: expected ${expected}, found ${found}`;
  return new TransportError('REQUEST_FRAMING_REFUSED', message, { expected, found });
}
