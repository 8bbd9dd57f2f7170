find_package(OpenSSL REQUIRED COMPONENTS Crypto)
nl_module(crypto pure HOT DEPS base LIBS OpenSSL::Crypto)
