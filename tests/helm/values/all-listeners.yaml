listeners:
  mqtt: {port: 21883, maxConnections: 5000000}
  mqtts: {enabled: true, port: 28883, proxyProtocol: true}
  ws: {enabled: true, path: /}
  wss: {enabled: true, path: /iot/mqtt, origins: ["https://app.example.org"]}
  http: {enabled: true}
  https: {enabled: true, origins: ["https://app.example.org"]}
  grpc: {enabled: true}
  grpcs: {enabled: true}
tls: {secretName: listeners}
