// Tests for the options that kHoldLevel adds to older commands (Command::is_newer_form). A group
// below that level would call them syntax errors, so proxies tell the client about the upgrade.
#pragma once

#include "pkg/redis/parse.h"

namespace kdb::redis {

bool IsNewerSet(ArgSpan args);
bool IsNewerDelEx(ArgSpan args);
bool IsNewerBitOp(ArgSpan args);
bool IsNewerFieldExpiry(ArgSpan args);  // HEXPIRE and its family
bool IsNewerTrim(ArgSpan args);         // XADD and XTRIM
bool IsNewerAggregate(ArgSpan args);    // ZUNION and ZINTER
bool IsNewerStoredAggregate(ArgSpan args);
bool IsNewerGeoSearch(ArgSpan args);
bool IsNewerGeoStore(ArgSpan args);

}  // namespace kdb::redis
