connectors:
  history:
    from: ["plant/+/state"]
    queue: {messages: 2000000, bytes: 4GiB}
    postgres:
      dsn_file: /etc/quorate-connectors/history-db/dsn
      table: readings
      columns: {time: "${received_at}", device: "${topic[2]}", value: "${json:/t}"}
connectorSecrets: [history-db]
