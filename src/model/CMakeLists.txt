nl_module(model pure DEPS base)
nl_tables(codec.cc)
