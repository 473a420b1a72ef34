# OpenDisk is linked by the programs: see cmd/process/disk.
kdb_package(storage_process PRECOMPILED network DEPS kdb_process kdb_member kdb_rocks)
