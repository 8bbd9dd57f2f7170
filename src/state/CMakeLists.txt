nl_module(state pure DEPS base model)
nl_tables(codec.cc)
