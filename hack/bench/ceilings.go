package main

// This file has all ceilings of the command cost, with their goals.

// Ratios to release 0.7 in the part together. Review them when the default of --release changes.
// Each ceiling is the measured ratio plus about twice its error.
var (
	readmeAt100Goal = goal{most: .6, ceiling: .78}
	readmeAt700Goal = goal{most: .85, ceiling: 1.02}
	latencyGoal     = goal{most: 1, ceiling: 1.1}
	exactAt100Goal  = goal{most: .8, ceiling: 1}
	idleRatioGoal   = goal{most: .7, ceiling: .98}
	idleVolumesGoal = goal{most: .6, ceiling: .72}
	peakMemoryGoal  = goal{most: .75, ceiling: .83}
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
