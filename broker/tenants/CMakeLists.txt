target_sources(broker_edge PRIVATE tenant_account.cpp tenant_ledger.cpp tenant_table.cpp)
target_sources(broker_admin PRIVATE
    ../admin/tenants/tenant_admission.cpp ../admin/tenants/tenant_leftovers.cpp)
