config {
  image    = "@image@" # another major version cannot read these data files
  init     = true # PostgreSQL takes the death of an orphan that it inherits for a crash
  ports    = ["db"]
  shm_size = 268435456
}
env {
  POSTGRES_USER        = "app"
  POSTGRES_INITDB_ARGS = "--data-checksums"
  PGDATA               = "/var/lib/postgresql/data/pgdata"
}
resources {
  memory = 512
}
volume_mount {
  volume      = "data"
  destination = "/var/lib/postgresql/data"
}
template { # PostgreSQL reads the password only when it creates the database
  destination = "secrets/env"
  env         = true
  change_mode = "noop"
  data        = "POSTGRES_PASSWORD={{ with nomadVar \"nomad/jobs/@job@\" }}{{ .password.Value | toJSON }}{{ end }}"
}
