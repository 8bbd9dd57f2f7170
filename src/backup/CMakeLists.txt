nl_module(backup os BRIEF_OPTIMISING PRECOMPILE filesystem DEPS base model wire api io drivers agent)
