target_sources(broker_edge PRIVATE tenant_account.cpp tenant_ledger.cpp tenant_table.cpp)
