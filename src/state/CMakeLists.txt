nl_module(state pure EXCEPTIONS DEPS base model)
nl_tables(codec.cc)
