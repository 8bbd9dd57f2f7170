nl_module(state pure PRECOMPILE state/snapshot.h state/command.h DEPS base model overlay)
nl_tables(codec.cc)
