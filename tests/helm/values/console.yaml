# The web console behind an ingress controller.
console: {enabled: true, tlsSecret: console.example.org, hosts: [console.example.org]}
config: {console: {idle_timeout: 10m}}
networkPolicy: {console: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress}}}]}
