listeners:
  mqtt: {enabled: false}
  mqttsns: {enabled: true, pskSecret: devices}
service: {udp: {affinitySeconds: 0}}
