# Behind a gateway, and each node by an address of its own.
listeners: {mqtts: {enabled: true}}
tls: {secretName: mqtt.example.org}
service: {perPod: true, preferClose: true}
routes:
  mqtt: {gateway: {name: edge, sectionName: plain}}
  mqtts: {gateway: {name: edge, namespace: net}, hostnames: [mqtt.example.org]}
