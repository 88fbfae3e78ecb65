/** The transport of an application's client with TLS. Its failures name their cause. */
import type { Answer, CallOptions } from "../core/ports.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import type { ClientCertificate } from "./client-certificate.ts";
import { HandshakeFailures } from "./tls-checks.ts";
import { GrpcTransport } from "./transport.ts";

export class TlsTransport extends GrpcTransport {
  readonly #certificate: ClientCertificate;
  readonly #failures: HandshakeFailures;

  constructor(certificate: ClientCertificate, endpoints: readonly string[]) {
    super(certificate.forHandshake);
    this.#certificate = certificate;
    this.#failures = new HandshakeFailures(certificate, endpoints);
  }

  override tikv(address: string, call: TikvCall, options: CallOptions): Promise<Answer<TikvReply>> {
    return super.tikv(address, call, options).then((answer) => this.#namingExpiry(answer));
  }

  override async pd(
    endpoint: string,
    call: PdCall,
    options: CallOptions,
  ): Promise<Answer<PdReply>> {
    const answer = await super.pd(endpoint, call, options);
    return this.#namingExpiry(this.#failures.classify(endpoint, answer));
  }

  /** A node only closes the connection. The call is still retried, as a renewal may come. */
  #namingExpiry<Reply>(answer: Answer<Reply>): Answer<Reply> {
    if (answer.ok || answer.reason !== "lost") return answer;
    const { expired } = this.#certificate;
    return expired === undefined
      ? answer
      : { ...answer, message: `${answer.message} (${expired})` };
  }
}
