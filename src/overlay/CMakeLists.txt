nl_module(overlay pure DEPS base routing model)
