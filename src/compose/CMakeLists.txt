find_library(NL_YAML yaml REQUIRED)
nl_module(compose pure BRIEF_OPTIMISING DEPS base hcl LIBS ${NL_YAML} TEST_DEPS jobspec wire)
