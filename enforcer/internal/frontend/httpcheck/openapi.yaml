# The description of an enforcer's HTTP port. Enforcers serve it as JSON, in which the anchors of this
# file are expanded. test/openapi compares it with a real enforcer.
openapi: 3.1.0
info:
  title: Sluice enforcer
  version: v1
  description: |
    Decides requests by the RateLimitPolicies of a pool. Any enforcer of the pool answers any call.

    Errors are problems according to RFC 9457, except those of `/json`. An unknown path gets 404, and a
    wrong method 405. An enforcer rejects unknown fields in a request. Later releases may add fields to
    answers, so ignore those that you do not know.

    A pool with protection Restricted needs a token, or a client certificate in the TLS handshake.
  license: {name: Apache 2.0, identifier: Apache-2.0}
servers:
- url: /
security:
- {}
- token: []

paths:
  /v1/check/{domain}:
    post:
      operationId: check
      summary: Decide a request, and charge its cost if it is admitted
      description: Do not repeat a call that got no answer, because it may have been charged.
      parameters:
      - $ref: "#/components/parameters/domain"
      requestBody: &request
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Request"}
            example: &example {descriptors: [{entries: [{key: api_key, value: alice}]}]}
      responses:
        "200":
          description: The request is admitted, or no limit applies.
          headers: &quota
            RateLimit: {$ref: "#/components/headers/RateLimit"}
            RateLimit-Policy: {$ref: "#/components/headers/RateLimit-Policy"}
            X-RateLimit-Limit: {$ref: "#/components/headers/X-RateLimit-Limit"}
            X-RateLimit-Remaining: {$ref: "#/components/headers/X-RateLimit-Remaining"}
            X-RateLimit-Reset: {$ref: "#/components/headers/X-RateLimit-Reset"}
            X-Sluice-Node: &node {$ref: "#/components/headers/X-Sluice-Node"}
            X-Sluice-Domain: {$ref: "#/components/headers/X-Sluice-Domain"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Decision"}
        "400": &invalid {$ref: "#/components/responses/Invalid"}
        "401": &unauthorized {$ref: "#/components/responses/Unauthorized"}
        "403":
          description: The caller may not use the domain, or a limit refuses the refund.
          headers: {X-Sluice-Node: *node}
          content: &problem
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "413": &tooLarge {$ref: "#/components/responses/TooLarge"}
        "429": &denied {$ref: "#/components/responses/Denied"}
        "503": &unavailable {$ref: "#/components/responses/Unavailable"}

  /v1/reserve/{domain}:
    post:
      operationId: reserve
      summary: Decide a request, and keep its estimated cost and its slots as a hold
      description: Settle the hold when the work has ended. Otherwise it expires after its timeout.
      parameters:
      - $ref: "#/components/parameters/domain"
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ReserveRequest"}
            example: {<<: *example, cost: 2000, timeout: 2m}
      responses:
        "200":
          description: The request is admitted, or no limit applies. Both have a hold.
          headers: *quota
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Reservation"}
        "400": *invalid
        "401": *unauthorized
        "403": &forbidden {$ref: "#/components/responses/Forbidden"}
        "413": *tooLarge
        "429": *denied
        "503": *unavailable

  /v1/settle/{hold}:
    post:
      operationId: settle
      summary: Replace the estimate of a hold by the real cost, and return its slots
      description: Only the first settlement counts, so repeat a call that got no answer or 503.
      parameters:
      - $ref: "#/components/parameters/hold"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SettleRequest"}
            example: {cost: 1234}
      responses:
        <<: &holdErrors
          "400": *invalid
          "401": *unauthorized
          "403": *forbidden
          "404": {description: "The hold is unknown, truncated, or from another pool.", content: *problem}
          "413": *tooLarge
          "503": *unavailable
        "200":
          description: The cost counts, or an earlier settlement does.
          content: &done
            application/json:
              schema: {$ref: "#/components/schemas/Done"}
        "410": {description: "The hold has expired, and the cost does not count. Send it with a check.", content: *problem}

  /v1/renew/{hold}:
    post:
      operationId: renew
      summary: Make a hold last at least for a timeout from now
      parameters:
      - $ref: "#/components/parameters/hold"
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RenewRequest"}
            example: {timeout: 2m}
      responses:
        <<: *holdErrors
        "200": {description: The hold lasts longer., content: *done}
        "410": {description: The hold is settled or has expired., content: *problem}

  /v1/balance/{domain}:
    post:
      operationId: balance
      summary: Return what a client has used and has left, without charging anything
      description: The enforcer may ask all others, for up to 2 seconds. So do not call it for each request.
      parameters:
      - $ref: "#/components/parameters/domain"
      requestBody: *request
      responses:
        "200":
          description: The balance of each limit that applies to the request.
          headers: {X-Sluice-Node: *node}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Balances"}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "404": {description: No policy has this domain., content: *problem}
        "413": *tooLarge
        "503": *unavailable

  /v1/auth/{domain}:
    get:
      operationId: auth
      summary: Decide the request that a proxy describes in headers (forward auth)
      description: |
        Every other method works too, and the body is ignored. Limits read all headers of the call as those of
        the request. The X-Forwarded and X-Original headers count only if the caller is a trusted proxy.
      parameters:
      - $ref: "#/components/parameters/domain"
      - &deny {name: deny, in: query, description: The status of a denial. nginx needs 403., schema: {type: integer, enum: [403, 429], default: 429}}
      - &family
        name: headers
        in: query
        description: The family of headers that the proxy sets. By default both count, and must agree.
        schema: {type: string, enum: [x-forwarded, x-original]}
      - &hops
        name: hops
        in: query
        description: The position of the client in X-Forwarded-For, from the end. With 0, it is the last address that is not a trusted proxy.
        schema: {type: integer, minimum: 0}
      - &balancers
        name: balancers
        in: query
        description: |
          The networks of load balancers, with commas between them. The client is then the last address in X-Forwarded-For outside them,
          whatever hops says. The search ends at an entry that is not an address, and after 8 balancers.
          If the client's own query has the same value, and that changes the client, the call gets 400.
        schema: {type: string}
      - &waitParameter
        name: wait
        in: query
        description: |
          How long the request may wait for the tokens of a limit with wait, such as 5s. The proxy's timeout must be longer.
          It is ignored unless a header reports the client's path and query, and that query lacks this value.
        schema: {type: string}
      - &forwardedFor {name: X-Forwarded-For, in: header, description: The addresses of the client and of earlier proxies., schema: {type: string}}
      - &forwardedMethod {name: X-Forwarded-Method, in: header, description: The method of the request., schema: {type: string}}
      - &forwardedHost {name: X-Forwarded-Host, in: header, description: The host of the request., schema: {type: string}}
      - &forwardedUri {name: X-Forwarded-Uri, in: header, description: The path and query of the request., schema: {type: string}}
      - {name: X-Original-Method, in: header, description: The method of the request., schema: {type: string}}
      - {name: X-Original-Host, in: header, description: The host of the request., schema: {type: string}}
      - {name: X-Original-Uri, in: header, description: The path and query of the request., schema: {type: string}}
      - {name: X-Original-Url, in: header, description: The whole URL of the request., schema: {type: string}}
      responses: &authResponses
        "200": {description: "The request is admitted, or no limit applies. The body is empty.", headers: *quota}
        "400":
          description: The call is invalid, or it has different values or another spelling for a header that a limit reads.
          headers: {X-Sluice-Node: *node}
          content: *problem
        "401": *unauthorized
        "403":
          description: The caller may not use the domain. With deny=403 and X-RateLimit-Status, the request is denied instead.
          headers:
            <<: *quota
            Retry-After: &retryAfter {$ref: "#/components/headers/Retry-After"}
            X-RateLimit-Status:
              description: The status that the proxy should send to its client.
              schema: {type: integer, enum: [400, 429]}
            X-RateLimit-Denial:
              description: The status and the body for the client, with a space between them, if the limit has onDeny.
              schema: {type: string}
          content: *problem
        "429":
          description: A limit denies the request, or cannot be checked. Proxies would admit the request after a 503. With onDeny, a limit can choose another status below 500, and another body.
          headers: {<<: *quota, Retry-After: *retryAfter}
          content: *problem
        "503": *unavailable

  /v1/auth/{domain}/{path}:
    get:
      operationId: authWithPath
      summary: Decide the request that Envoy's external authorization forwards
      description: |
        Every method works. The method, host, query and headers of the call are those of the request.
        The client is the last entry of X-Forwarded-For, unless the enforcer has --trusted-hops or --trusted-proxies.
      parameters:
      - $ref: "#/components/parameters/domain"
      - {name: path, in: path, required: true, description: The path of the request. It may contain slashes., schema: {type: string}}
      - *forwardedFor
      responses:
        <<: *authResponses
        "403": *forbidden

  /v1/route/{kind}/{namespace}/{name}:
    get:
      operationId: authForRoute
      summary: Decide a request of a route of the Gateway API (forward auth)
      description: |
        It works like /v1/auth/{domain}, with the policies that target the Gateway or the route. The manager writes
        this address into the Middleware of a Traefik route. With /RULE after the name, the policies of that rule apply too.
        Limits that need claims, the body, the response or a slot are left out. A denial of a gRPC call has `grpc-status`.
      parameters:
      - {name: kind, in: path, required: true, description: The kind of the route., schema: {type: string, enum: [httproute, grpcroute]}}
      - {name: namespace, in: path, required: true, description: The namespace of the route., schema: {type: string}, example: shop}
      - {name: name, in: path, required: true, description: The name of the route., schema: {type: string}, example: cart}
      - {name: gateway, in: query, required: true, description: "The Gateway, as NAMESPACE/NAME.", schema: {type: string}, example: edge/public}
      - {name: also, in: query, description: "Up to 7 further Gateways whose policies apply too, with commas between them.", schema: {type: string}}
      - *deny
      - *family
      - *hops
      - *balancers
      - *waitParameter
      - *forwardedFor
      - *forwardedMethod
      - *forwardedHost
      - *forwardedUri
      responses:
        <<: *authResponses
        "200":
          description: The request is admitted, or no limit applies. The body is empty.
          headers:
            <<: *quota
            X-Forwarded-Host:
              description: The host of the request. A hook with trusted hops copies it to the request for the backend.
              schema: {type: string}

  /json:
    post:
      operationId: shouldRateLimit
      summary: Answer Envoy's rate limit protocol in JSON, as envoyproxy/ratelimit does
      description: It is for existing callers. The messages are those of envoy.service.ratelimit.v3, in the JSON form of Protocol Buffers.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/EnvoyRequest"}
            example: {<<: *example, domain: models}
      responses:
        "200":
          description: The request is admitted, or no limit applies.
          content: &envoyResponse
            application/json:
              schema: {$ref: "#/components/schemas/EnvoyResponse"}
        "400":
          description: The call is invalid, or larger than 1 MiB.
          content: &text
            text/plain:
              schema: {type: string}
        "401":
          description: The call has no valid credentials.
          headers: &challenge
            WWW-Authenticate: {required: true, schema: {type: string, enum: [Sluice-Token]}}
          content: *text
        "403": {description: The caller may not use the domain., content: *text}
        "429": {description: "A limit denies the request, or cannot be checked.", content: *envoyResponse}
        "503":
          description: This enforcer is starting or overloaded, or cannot verify the token now.
          headers: {Retry-After: *retryAfter}
          content: {<<: [*problem, *text]}

  /v1/openapi.json:
    get:
      operationId: openapi
      summary: Return this description
      description: It says nothing about the pool, so it needs no credentials.
      security: []
      responses:
        "200":
          description: The description.
          content:
            application/json:
              schema: {type: object, additionalProperties: true}
        "503": *unavailable

components:
  securitySchemes:
    token:
      type: apiKey
      in: header
      name: Sluice-Token
      description: A ServiceAccount token with the audience "sluice". Read its file again every minute, because the kubelet replaces it.

  parameters:
    domain:
      name: domain
      in: path
      required: true
      description: The spec.domain of the RateLimitPolicies. Write a slash as %2F.
      schema: {type: string, minLength: 1, maxLength: 317}
    hold:
      name: hold
      in: path
      required: true
      description: The whole text of the hold from a reservation.
      schema: {type: string}

  headers:
    RateLimit:
      description: The quota that is left (a, r) and the seconds until there is more (w, t), for the limit that decided.
      schema: {type: string}
      example: '"models/tokens";a=97;w=3;r=97;t=3'
    RateLimit-Policy:
      description: The quota (q) and its window in seconds (w).
      schema: {type: string}
      example: '"models/tokens";q=100;w=60'
    X-RateLimit-Limit: {description: The tokens in each period of the limit., schema: {type: integer, format: int64}}
    X-RateLimit-Remaining: {description: The tokens that are left., schema: {type: integer, format: int64}}
    X-RateLimit-Reset: {description: The seconds until there are more tokens., schema: {type: integer, format: int64}}
    Retry-After:
      description: The seconds until the same call can succeed. It is a day if a limit will never admit the request.
      schema: {type: integer, format: int64, minimum: 1}
    X-Sluice-Node: {description: The name of the enforcer that answered., schema: {type: string}}
    X-Sluice-Domain: {description: Present if no policy has the domain., schema: {type: string, enum: [unknown]}}

  responses:
    Invalid: {description: The call is invalid. The detail says what to send instead., content: *problem}
    Unauthorized: {description: The call has no valid credentials., headers: *challenge, content: *problem}
    Forbidden: {description: The domain or the hold is not from the caller's namespaces., content: *problem}
    TooLarge: {description: The body is larger than 64 KiB., content: *problem}
    Denied:
      description: A limit denies the request, or with --unavailable-status 429 cannot be checked. Nothing was charged.
      headers:
        <<: *quota
        Retry-After: *retryAfter
        X-Should-Retry:
          description: Present for a long wait if the limit has the format of a provider, whose quota headers the answer then has too.
          schema: {type: string, enum: ["false"]}
      content: *problem
    Unavailable:
      description: |
        With the outcome "denied", a limit cannot be checked now, and its policy denies such requests. Without an
        outcome, this enforcer cannot answer now, for example because it is starting, stopping or overloaded.
      headers: {Retry-After: *retryAfter, X-Sluice-Node: *node}
      content: *problem

  schemas:
    Request:
      type: object
      description: A request to limit. Set the fields that the limits of its domain read.
      additionalProperties: false
      properties: &requestFields
        method: {type: string}
        path: {type: string, description: "A path with or without a query, or a whole URL."}
        host: {type: string, description: With or without a port.}
        query: {type: object, additionalProperties: {type: string}, description: It has priority over the query in the path.}
        headers: {type: object, additionalProperties: {type: string}, description: Names may have any case. Different values for one header get 400.}
        source: {$ref: "#/components/schemas/Source"}
        jwt: {type: object, additionalProperties: true, description: "The claims of a token that the caller has verified. Expressions read them as jwt['NAME']."}
        json: {type: object, additionalProperties: true, description: "The fields of the request's body that expressions read as request.json['NAME']. Without it, a condition that reads one is true."}
        route: {$ref: "#/components/schemas/Route"}
        descriptors: {type: array, maxItems: 1024, items: {$ref: "#/components/schemas/Descriptor"}}
        cost:
          type: integer
          format: int64
          default: 1
          description: In tokens. 0 only asks whether a token is left. A negative cost is a refund.
        wait:
          type: string
          description: |
            How long a check or a reservation may wait its turn at a limit with wait, such as 5s. Your timeout must be longer.
            Only a reservation waits for a slot.
    ReserveRequest:
      type: object
      additionalProperties: false
      properties:
        <<: *requestFields
        cost: {type: integer, format: int64, minimum: 0, description: "The estimate, in tokens. Without it, each limit reserves what its recent requests took."}
        timeout: &timeout
          type: string
          description: A duration from 100ms to 24h, such as 30s or 1m30s. Without it, the hold lasts 30 seconds.
        keepEstimate: {type: boolean, description: The estimate stays charged if the hold expires. By default its tokens return.}
        usage:
          $ref: "#/components/schemas/Usage"
    SettleRequest:
      type: object
      additionalProperties: false
      minProperties: 1
      description: |
        A limit takes the first of these that it gets: its entry in costs, the value of its cost expression for response and
        usage, and cost. Otherwise it keeps its estimate.
      properties:
        cost: {type: integer, format: int64, minimum: 0, description: "The real cost, in tokens. 0 returns all reserved tokens. To return only a slot, send the reserved cost."}
        cancel: {type: boolean, description: "The same as a cost of 0."}
        costs: {type: object, additionalProperties: {type: integer, format: int64, minimum: 0}, description: "The cost for each limit, by POLICY/LIMIT."}
        response: {$ref: "#/components/schemas/Response"}
        usage: {$ref: "#/components/schemas/Usage"}
        request: {$ref: "#/components/schemas/Request"}
    Response:
      type: object
      description: What cost expressions read as response.*. If they read the request too, repeat that in the settlement.
      additionalProperties: false
      properties:
        status: {type: integer, description: It is required unless aborted or neverSent is set.}
        headers: {type: object, additionalProperties: {type: string}}
        trailers: {type: object, additionalProperties: {type: string}}
        aborted: {type: boolean, description: The response has not reached its end. A cost that is unknown then is at least the estimate.}
        neverSent: {type: boolean, description: "The request has not reached the application, so no work was done."}
    Usage:
      type: object
      description: What cost expressions read as usage.*, in tokens of a language model. In a reservation, it is the estimate for those limits.
      additionalProperties: false
      properties:
        input: {type: integer, format: int64, minimum: 0, description: Without cachedInput and cacheWrite.}
        cachedInput: {type: integer, format: int64, minimum: 0}
        cacheWrite: {type: integer, format: int64, minimum: 0}
        output: {type: integer, format: int64, minimum: 0}
        model: {type: string}
    RenewRequest:
      type: object
      additionalProperties: false
      properties:
        timeout: *timeout
    Source:
      type: object
      additionalProperties: false
      properties:
        address: {type: string, description: "The IP address of the client, with or without a port."}
        principal: {type: string, maxLength: 2048, description: "The URI in a client certificate that the caller has verified, such as spiffe://cluster.local/ns/shop/sa/cart."}
    Route:
      type: object
      description: What expressions read as route.*. It selects no policies.
      additionalProperties: false
      properties:
        namespace: {type: string}
        name: {type: string}
        rule: {type: string}
    Descriptor:
      type: object
      additionalProperties: false
      required: [entries]
      properties:
        entries: &entries {type: array, minItems: 1, items: {$ref: "#/components/schemas/Entry"}}
        cost: {type: integer, format: int64, description: It replaces the cost of the request for the limits that match this descriptor.}
    Entry:
      type: object
      description: Expressions read the value as descriptor['KEY'].
      additionalProperties: false
      properties:
        key: {type: string}
        value: {type: string}

    Verdict:
      type: object
      description: The state of one limit for the client of a request.
      required: [limit]
      properties: &verdictFields
        limit: &limit {type: string, description: "The names of the policy and the limit, as POLICY/LIMIT."}
        denied: {type: boolean, description: "The limit denies the request, or would in mode Shadow."}
        shadow: &shadow {type: boolean, description: "The limit has mode Shadow, so it denies nothing."}
        unavailable: {type: boolean, description: "The limit cannot be checked now, so it has no figures."}
        unlimited: &unlimited {type: boolean, description: "An override exempts this client, so it has no figures."}
        remaining: {type: integer, format: int64, description: The tokens or slots that are left.}
        resetAfter: {type: string, description: "The time until the quota is complete again, such as 1m2.5s."}
        retryAfter: {type: string, description: The time until the same request would be admitted. A denial without it is final.}
    Decision:
      type: object
      description: The fields of a Verdict are those of the limit that decided, if any.
      required: [outcome]
      properties: &decisionFields
        <<: *verdictFields
        outcome: {type: string, enum: [admitted, not_limited], description: "not_limited means that no enforced limit applies."}
        limits: {type: array, items: {$ref: "#/components/schemas/Verdict"}, description: Each limit that applies.}
    Reservation:
      type: object
      description: A Decision with a hold.
      required: [outcome, hold]
      properties:
        <<: *decisionFields
        hold: {type: string, description: Opaque text that is safe in a URL.}
        slotTimeout: {type: string, description: "When the first slot of the hold returns unless it is renewed, such as 30s. It is absent without slots."}
        keepsAbandoned: {type: boolean, description: "A limit has inFlight.keepAbandoned. If the work times out and may go on, settle with an aborted response without a status."}
    Done:
      type: object
      required: [outcome]
      properties:
        outcome: {type: string, enum: [done]}
        warning: {type: string, description: Present if the settlement has usage that no limit reads.}
    Problem:
      type: object
      description: An error according to RFC 9457. A denial also has the fields of a Decision.
      required: [title, status, detail]
      properties:
        <<: *decisionFields
        outcome: {type: string, enum: [denied], description: Present if the limits have denied the request.}
        type:
          type: string
          description: Present if a quota is used up, or a limit cannot be checked.
          enum:
          - https://iana.org/assignments/http-problem-types#quota-exceeded
          - https://iana.org/assignments/http-problem-types#temporary-reduced-capacity
        title: {type: string}
        status: {type: integer}
        detail: {type: string, description: An explanation for people.}
        violated-policies: {type: array, items: {type: string}, description: "The limits that are used up, as POLICY/LIMIT."}
        onDeny: {$ref: "#/components/schemas/OnDeny"}
    OnDeny:
      type: object
      description: The answer for your own client. A check or a reservation has it if the limit that denies has onDeny.
      required: [status, contentType, body]
      properties:
        status: {type: integer}
        contentType: {type: string}
        body:
          type: object
          description: A Problem, or the error of OpenAI, Anthropic or JSON-RPC.
          additionalProperties: true
          properties:
            jsonrpc: {type: string}
            id: {type: "null", description: "Replace it with the id of the call, and then answer with the status 200."}
            error:
              type: object
              properties:
                message: {type: string}
                type: {type: string}
                param: {type: [string, "null"]}
                code: {type: [string, integer]}
                data:
                  type: object
                  properties:
                    retryAfterSeconds: {type: integer}
    Balances:
      type: object
      required: [limits]
      properties:
        limits:
          type: array
          description: The prepaid credits of a limit follow it, as POLICY/LIMIT.credits. Their quota is what the client has bought, and they have no resetAt.
          items: {$ref: "#/components/schemas/Balance"}
    Balance:
      type: object
      required: [limit]
      properties:
        limit: *limit
        descriptor: {type: integer, description: "The position of the descriptor that the limit applies to, from 0."}
        deny: {type: boolean, description: "An override denies this client, so it has no figures."}
        unlimited: *unlimited
        shadow: *shadow
        quota: {type: integer, format: int64, description: The most that the client can have left.}
        used: {type: integer, format: int64, description: "The tokens or slots that count now, without open holds."}
        held: {type: integer, format: int64, description: The estimates of open holds.}
        left: {type: integer, format: int64, minimum: 0}
        resetAt: {type: string, format: date-time, description: "When the client has its whole quota again. If it has a debt at a FixedWindow, the first renewal that leaves it tokens."}
        approximate: {type: boolean, description: "The figures are what this enforcer knows, and used includes the holds. Do not bill by them."}

    EnvoyRequest:
      type: object
      description: A RateLimitRequest. Its other fields, and the names of its proto file, work too.
      required: [domain, descriptors]
      properties:
        domain: {type: string}
        descriptors:
          type: array
          items:
            type: object
            properties: {entries: *entries}
        hitsAddend: {type: integer, format: int64, minimum: 0, description: The cost. 0 means 1.}
    EnvoyResponse:
      type: object
      description: A RateLimitResponse, with its usual fields. Those with a zero value are absent.
      properties:
        overallCode: &code {type: string, enum: [OK, OVER_LIMIT]}
        statuses:
          type: array
          description: One for each descriptor.
          items:
            type: object
            properties:
              code: *code
              currentLimit:
                type: object
                properties:
                  name: {type: string}
                  requestsPerUnit: {type: integer, format: int64}
                  unit: {type: string}
              limitRemaining: {type: integer, format: int64}
              durationUntilReset: {type: string}
        responseHeadersToAdd:
          type: array
          items:
            type: object
            properties:
              key: {type: string}
              value: {type: string}
        rawBody: {type: string, contentEncoding: base64, description: The Problem of a denial.}
