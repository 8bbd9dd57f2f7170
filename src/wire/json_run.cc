#include "model/answers/run_answers.h"
#include "wire/json_codec.h"

NL_WIRE_WRITE(nl::model::RunInfo)
NL_WIRE_WRITE(nl::model::RunAgainInfo)
