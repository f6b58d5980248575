listeners:
  mqttsn:
    enabled: true
    allowFrom: [192.0.2.0/24, "2001:db8::/32"]
    allowAnonymous: true
    options: {predefined: {1: sensors/raw}, qos_minus_one: {user: sensors}, retry: 5s, max_datagram: 512}
  mqttsns: {enabled: true, pskSecret: devices}
  quic: {enabled: true, retry: always, migration: false}
tls: {secretName: listeners}
service:
  type: LoadBalancer
  perPod: true
  annotations: {example.org/pool: tcp}
  udp: {annotations: {example.org/pool: udp}}
config:
  sparkplug: {aware: true, replace_death_time: true}
