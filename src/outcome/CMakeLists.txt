nl_module(outcome pure BRIEF_OPTIMISING DEPS base)
