#pragma once

#include "cli/requests/wait.h"
