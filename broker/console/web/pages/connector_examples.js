// A starting text for each kind of connector.

/** By the kind's title. @type {Record<string, string>} */
export const EXAMPLES = {
  "HTTP or InfluxDB": `connectors:
  alarms:
    from: ["plant/+/alarm"]
    queue: {bytes: 256MiB}
    http:
      url: https://hooks.example.com/alarms
`,
  "MQTT bridge": `connectors:
  central:
    mqtt: {url: "tls://mqtt.example.com:8883", client_id: plant-7}
    out: [{topic: "plant/#", qos: 1, add_prefix: "site7/"}]
    in: [{topic: "cmd/site7/#", qos: 1}]
    queue: {bytes: 256MiB}
`,
  Kafka: `connectors:
  lake:
    from: ["plant/#"]
    queue: {bytes: 256MiB}
    kafka:
      brokers: ["kafka.example.com:9092"]
      topic: plant
`,
  PostgreSQL: `connectors:
  readings:
    from: ["plant/+/state"]
    queue: {bytes: 256MiB}
    postgres:
      dsn_file: pg.dsn
      table: readings
      columns:
        time: "\${received_at}"
        value: "\${json:/t}"
`,
  Rule: `connectors:
  hot:
    from: ["plant/+/state"]
    queue: {bytes: 256MiB}
    sql: |
      SELECT level(2) AS device, data->>'t' AS celsius
      FROM message WHERE number(data->>'t') > 80
    republish: {topic: "alarms/\${topic[2]}"}
`,
  History: `connectors:
  plant:
    from: ["plant/#"]
    history: {age: 7d, bytes: 256MiB}
`,
  Modbus: `connectors:
  press:
    to: plant/press
    modbus:
      address: "press.example.com:502"
      unit: 1
      every: 1s
      points:
        - {name: oil, input: 7, type: int16, scale: 0.1}
`,
  "OPC UA": `connectors:
  oven:
    to: plant/oven
    opcua:
      url: opc.tcp://oven.example.com:4840
      security: {cert: quorate.crt, key: quorate.key, trust: oven.crt}
      every: 1s
      points:
        - {name: heat, node: "nsu=urn:oven;s=Heat"}
`,
  BACnet: `connectors:
  floor3:
    to: building/floor3
    bacnet:
      every: 10s
      devices:
        - name: ahu1
          address: 192.0.2.10:47808
          instance: 1001
          points: [{name: supply, object: "analog-input:1"}]
`,
};

export const [EXAMPLE] = Object.values(EXAMPLES);
