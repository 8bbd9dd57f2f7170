find_package(simdjson REQUIRED)
nl_module(wire pure DEPS base model LIBS simdjson::simdjson)
nl_tables(schema.cc)
