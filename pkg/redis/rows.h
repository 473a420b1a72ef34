// The families of the command table, one file each. Only the table's own files include this.
#pragma once

#include "pkg/redis/row.h"

namespace kdb::redis {

Subcommands BitmapCommands();
Subcommands CompareCommands();
Subcommands ConnectionCommands();
Subcommands DiagnosticCommands();
Subcommands GenericCommands();
Subcommands HashCommands();
Subcommands InspectCommands();
Subcommands ListCommands();
Subcommands PubsubCommands();
Subcommands ScriptCommands();
Subcommands ServerCommands();
Subcommands SetCommands();
Subcommands ShardgroupCommands();
Subcommands SortedSetCommands();
Subcommands StringCommands();
Subcommands TransactionCommands();
Subcommands TransferCommands();

}  // namespace kdb::redis
