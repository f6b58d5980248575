# README.md describes every value. The chart rejects unknown values.

# Number of nodes: 1, or at least 3. To add or remove nodes, change this and run `helm upgrade`.
replicas: 3

image:
  repository: quorate
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
nameOverride: ""
fullnameOverride: ""

# Listeners for MQTT, and from `http` on for the publish API. `mqtts`, `wss`, `https` and `grpcs`
# need a certificate; see `tls`. Each also takes `servicePort`, `nodePort`, `appProtocol` and `config`.
listeners:
  mqtt: {enabled: true, port: 1883, maxConnections: 100000, proxyProtocol: false}
  mqtts: {enabled: false, port: 8883, maxConnections: 100000, proxyProtocol: false}
  ws: {enabled: false, port: 8083, maxConnections: 100000, proxyProtocol: false, path: /mqtt, origins: []}
  wss: {enabled: false, port: 8084, maxConnections: 100000, proxyProtocol: false, path: /mqtt, origins: []}
  http: {enabled: false, port: 8080, maxConnections: 100000, proxyProtocol: false, origins: []}
  https: {enabled: false, port: 8443, maxConnections: 100000, proxyProtocol: false, origins: []}
  grpc: {enabled: false, port: 50051, maxConnections: 100000, proxyProtocol: false}
  grpcs: {enabled: false, port: 50052, maxConnections: 100000, proxyProtocol: false}
  # Over UDP, on the Service NAME-udp. `mqttsn` needs `allowFrom`; `quic` needs a certificate.
  mqttsn: {enabled: false, port: 1884, maxConnections: 100000, allowFrom: [], allowAnonymous: false, options: {}}
  mqttsns: {enabled: false, port: 8884, maxConnections: 100000, allowFrom: [], allowAnonymous: false, pskSecret: "", options: {}}
  quic: {enabled: false, port: 14567, maxConnections: 100000, allowFrom: [], retry: under_load, migration: true}
ipv6: false
grpcProbes: false

# Move clients to a new or restarted pod. Each move is a reconnect.
rebalance:
  enabled: false
  after: 2m
  rate: 100

# The certificate of the TLS listeners.
tls:
  secretName: ""
  clientCertificates: none
  caSecret: ""
  crlSecret: ""
  certManager: {issuer: "", issuerKind: Issuer, dnsNames: [], duration: 2160h, renewBefore: 720h}

# Without `usersSecret`, the chart creates the user `quorate` with a random password.
auth:
  usersSecret: ""
  allowAnonymous: false
  acl: ""
  storedGroupsAllow: []
  # JSON Web Tokens, beside passwords. `caSecret` holds a private CA for the URL in `keys`.
  jwt:
    keys: ""
    caSecret: ""
    issuer: ""
    audience: ""
    usernameClaim: sub
    clientIdClaim: ""
    groupsClaim: groups
    accessClaim: ""

# Broker options, as in quorate.yaml. See docs/reference/options.md.
# For a Sparkplug aware broker: {sparkplug: {aware: true}}
# For client events and presence: {events: {clients: true, online: true}}
config: {}
# Files that options name, such as content rules, each at /etc/quorate/NAME.
configFiles: {}

# Connector definitions by name. See docs/connectors.md.
connectors: {}
# Secrets with the files that connectors name, each at /etc/quorate-connectors/SECRET/KEY.
connectorSecrets: []

cluster:
  seedServices: true
  # Links between nodes use mutual TLS, by the chart's own CA unless `tls` names a certificate. A
  # release whose links are plaintext must say `plaintext` here, or its upgrade is refused.
  linkSecurity: ""
  tls:
    secretName: ""
    certManager: {issuer: "", issuerKind: Issuer, nodes: 16, duration: 2160h, renewBefore: 720h}

admin:
  secretName: ""
  clientCertificates: require
  certManager: {issuer: "", issuerKind: Issuer, duration: 2160h, renewBefore: 720h}
  # Administrators' JSON Web Tokens. `roles` has the groups of each role: {admin: [platform-team]}
  jwt: {keys: "", keysSecret: "", caSecret: "", issuer: "", audience: "", usernameClaim: sub, groupsClaim: groups, roles: {}}

console:
  enabled: false
  rest: false
  jwtHeader: ""
  tlsSecret: ""
  hosts: []

jobs:
  validate: true
  podLabels: {}
  podAnnotations: {}

scaleIn:
  job: auto
  force: false
  timeoutSeconds: 3600

backup:
  schedule: ""
  volumeClaim: ""
  keep: 7
  awaitRestore: false
  keepTokens: false

service:
  type: ClusterIP
  annotations: {}
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  preferClose: false
  perPod: false
  udp: {annotations: {}, affinitySeconds: 86400}

routes: {}

persistence:
  enabled: true
  size: 10Gi
  storageClass: ""
  whenDeleted: Retain
  whenScaled: Retain

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

networkPolicy:
  enabled: true
  clients: []
  metrics: []
  admin: []
  console: []
  meshPorts: []

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

updateStrategy: RollingUpdate
terminationGracePeriodSeconds: 600
spreadOverHosts: true
spreadOverZones: true
zoneLookup:
  enabled: false
  image: curlimages/curl:8.11.1
openshift: false
priorityClassName: ""
serviceAccountName: ""
nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

monitoring:
  serviceMonitor: {enabled: false, interval: 30s, labels: {}}
  rules: {enabled: false, labels: {}, runbookUrl: ""}
  dashboards: {enabled: false, labels: {grafana_dashboard: "1"}, annotations: {}}
