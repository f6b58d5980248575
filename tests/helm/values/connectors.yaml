connectors:
  history:
    from: ["plant/+/state"]
    queue: {messages: 2000000, bytes: 4GiB}
    postgres:
      dsn_file: /etc/quorate-connectors/history-db/dsn
      table: readings
      columns: {time: "${received_at}", device: "${topic[2]}", value: "${json:/t}"}
  moved:
    from: ["old/#"]
    queue: {bytes: 256MiB}
    republish: {topic: "plant/${topic[2..]}"}
  plant:
    from: ["plant/#"]
    history: {age: 7d, bytes: 1GiB, readers: {groups: [support]}}
connectorSecrets: [history-db]
