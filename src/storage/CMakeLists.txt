# The test links fakes by its target's name, because that module comes later in the order.
nl_module(storage pure HOT DEPS base env raft TEST_DEPS nl_fakes)
