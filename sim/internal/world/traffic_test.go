package world_test

import (
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
)

func init() { world.TestingTraffic = workload.Traffic }
