# The data of one member. Replace NODE with the name of its node.
type      = "host"
name      = "pg-data"
plugin_id = "mkdir"

constraint {
  attribute = "${node.unique.name}"
  value     = "NODE"
}

parameters {
  uid = "999" # the image's user postgres
}
