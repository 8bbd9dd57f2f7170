nl_module(telemetry os DEPS base model env protocol request raft state server client api io LIBS nl_io_http)
