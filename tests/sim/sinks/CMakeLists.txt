# The pump and the cursor protocol are compiled once more, with their mutants and without libpq.
set(connector "${PROJECT_SOURCE_DIR}/broker/connector")
quorate_test(sink_simulation_test
    SOURCES "${connector}/postgres/cursor.cpp" "${connector}/sink/inquiry.cpp"
            "${connector}/sink/pending_letters.cpp" "${connector}/sink/record_maker.cpp"
            "${connector}/sink/sink_pump.cpp"
            checker.cpp far_side.cpp holder.cpp random_run.cpp session_shard.cpp sink_simulation_test.cpp world.cpp
    DEPS quorate_connector_sql quorate_shard)
target_compile_definitions(sink_simulation_test PRIVATE QUORATE_MUTANTS=1)
