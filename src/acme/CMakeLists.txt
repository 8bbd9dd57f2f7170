nl_module(acme pure BRIEF_OPTIMISING DEPS base crypto routing wire request)
