package expression

import (
	"cmp"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/checker"
	"github.com/google/cel-go/common"
)

// substringEstimates replaces CEL's cost estimate for substring. Unless the end is a literal, CEL takes the longest
// possible text for the shortest result.
func substringEstimates() cel.EnvOption {
	return cel.CostEstimatorOptions(
		checker.OverloadCostEstimate("string_substring_int", estimateSubstring),
		checker.OverloadCostEstimate("string_substring_int_int", estimateSubstring),
	)
}

// estimateSubstring follows what the interpreter counts: the call, a scan of the text, and each character of the result.
func estimateSubstring(estimator checker.CostEstimator, target *checker.AstNode, args []checker.AstNode) *checker.CallEstimate {
	text := checker.UnknownSizeEstimate()
	if size := cmp.Or((*target).ComputedSize(), estimator.EstimateSize(*target)); size != nil {
		text = *size
	}
	result := checker.SizeEstimate{Max: text.Max}
	if len(args) == 2 {
		if end, ok := literalInt(args[1].Expr()); ok {
			result.Max = min(result.Max, uint64(max(0, end)))
		}
	}
	if start, ok := literalInt(args[0].Expr()); ok {
		result.Max -= min(result.Max, uint64(max(0, start)))
	}
	scan := text.MultiplyByCostFactor(common.StringTraversalCostFactor)
	return &checker.CallEstimate{CostEstimate: checker.FixedCostEstimate(1).Add(scan).Add(result.AsCost()), ResultSize: &result}
}
