connectors:
  press:
    to: plant/press
    opcua:
      url: opc.tcp://press.example:4840
      security:
        cert: /etc/quorate-connectors/press/quorate.crt
        key: /etc/quorate-connectors/press/quorate.key
        trust: /etc/quorate-connectors/press/press.crt
      points:
        - {name: force, node: "nsu=urn:press;s=Force", deadband: 0.5}
  floor3:
    to: building/floor3
    bacnet:
      devices:
        - name: ahu1
          address: ahu1.example:47808
          instance: 4194302
          points:
            - {name: setpoint, object: "analog-value:3", write: {priority: 10, max_age: 30s}}
connectorSecrets: [press]
networkPolicy: {enabled: true}
