# A history on a replicated shard. The budgets are compiled again, for their mutant.
set(budgets history_budget.cpp queue_budgets.cpp trim_plan.cpp)
list(TRANSFORM budgets PREPEND "${PROJECT_SOURCE_DIR}/cluster/worker/flow/")
quorate_test(history_simulation_test
             SOURCES history_model.cpp history_world.cpp history_simulation_test.cpp ${budgets}
             DEPS quorate_rules_mutants)
