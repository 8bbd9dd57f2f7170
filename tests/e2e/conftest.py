"""Being here, this file puts its folder on pytest's path: the tests of all subfolders import the harness, and each other, from it."""
