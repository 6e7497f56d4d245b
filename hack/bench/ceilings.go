package main

// This file has all ceilings of the command cost, with their goals.

// Ratios to release 0.10 in the part together. Review them when the default of --release changes.
// Each ceiling is the last measured ratio plus about twice its error. For a new release, that ratio is 1.
var (
	readmeAt100Goal = goal{most: .86, ceiling: 1.11}
	readmeAt700Goal = goal{most: .86, ceiling: 1.04}
	latencyGoal     = goal{most: .97, ceiling: 1.08}
	exactAt100Goal  = goal{most: .89, ceiling: 1.11}
	hundredGoal     = goal{most: 1.05, ceiling: 1.08}
	idleRatioGoal   = goal{most: .79, ceiling: 1.1}
	idleVolumesGoal = goal{most: .94, ceiling: 1.12}
	peakMemoryGoal  = goal{most: .95, ceiling: 1.05}
	saturationGoal  = goal{most: 1.03, ceiling: 1.06}
)

// Ratios of CPU time between servers that take turns.
var (
	grpcGoal          = goal{most: .85, ceiling: .95} // to a server that allows every call
	decisionGoal      = goal{most: 1.3}               // the same, while some clients exceed their limit
	exactToGossipGoal = goal{most: 1.5, ceiling: 1.7}
	matchedAuthGoal   = goal{most: 1.1, ceiling: 1.3}   // to an empty handler with the same headers
	unmatchedAuthGoal = goal{most: 1.1, ceiling: 1.26}  // the same, if no limit matches
	storageGoal       = goal{most: 1.25}                // to a pool without storage
	hookGoal          = goal{most: 1.3, ceiling: 1.45}  // to the rate limit filter, for Envoy and enforcer together
	asBefore          = goal{most: 1.03, ceiling: 1.12} // to the earlier release
	reloadGoal        = goal{most: 1.1}                 // to the last release
)

// Absolute figures.
var (
	idleGoal    = goal{most: 1, ceiling: 1.2} // percent of a core, for an enforcer of an idle pool of ten
	trafficGoal = goal{most: 50, ceiling: 60} // KB a second from each enforcer
	fileGoal    = goal{most: 50}              // MB of the enforcer's file

	// In milliseconds, see coldGoal.
	coldLightGoal       = goal{most: 1}
	coldBusyGoal        = goal{most: 1, ceiling: 10}
	coldBusyBigPoolGoal = goal{most: 1, ceiling: 60}
)
