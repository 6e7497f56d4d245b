package expression

import (
	"fmt"
	"strings"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/interpreter"
)

// The interpreter counts cost units, and stops at MaxCost. It counts a call only after it has run, and some calls as
// one unit whatever their arguments. This file corrects both, and converts the units to the steps of a Budget.

const (
	stepsPerUnit = 20
	startSteps   = 100 // of each evaluation
	maxSteps     = MaxCost * stepsPerUnit

	// readStepsPerStep makes each unit one step more expensive for this many steps of reading variables. The interpreter
	// hashes and compares long texts at no cost.
	readStepsPerStep = 512
)

// interpret creates a program for the CEL interpreter, with a bounded cost.
func interpret[T any](env *cel.Env, tree *cel.Ast) (func(*Input) (T, error), error) {
	costs := &callCosts{}
	program, err := env.Program(
		tree, cel.EvalOptions(cel.OptOptimize), cel.CostLimit(MaxCost), cel.CostTracking(costs), valuesCost(),
		costs.boundMatches(overloads.Matches), costs.boundMatches(overloads.MatchesString), boundSearches(env), parseNumbers(tree),
	)
	if err != nil {
		return nil, &Error{Line: 1, Column: 1, Message: err.Error()}
	}
	return func(in *Input) (T, error) {
		var zero T
		out, err := run(program, in)
		if err != nil && strings.HasSuffix(err.Error(), ErrOverflow.Error()) { // CEL does not export its error
			return zero, ErrOverflow
		} else if err != nil {
			return zero, err
		}
		value, ok := out.Value().(T)
		if !ok {
			return zero, fmt.Errorf("the expression yielded a %s", out.Type().TypeName())
		}
		return value, nil
	}, nil
}

// run evaluates a program, and charges the budget afterwards. So a call can exceed its budget by one evaluation.
func run(program cel.Program, in *Input) (ref.Val, error) {
	if in.Budget == nil {
		out, _, err := program.Eval(activation{in})
		return out, err
	}
	if !in.spend(startSteps) {
		return nil, ErrBudget
	}
	before := in.Budget.spent
	out, details, err := program.Eval(activation{in})
	units := int64(MaxCost)
	if cost := details.ActualCost(); cost != nil {
		units = int64(min(*cost, MaxCost))
	}
	in.Budget.spent += units * (stepsPerUnit + (in.Budget.spent-before)/readStepsPerStep)
	return out, err
}

// callCosts has the costs of calls in one program. It does not change after the program is created.
type callCosts struct{ patterns map[ref.Val]*pattern }

// CallCost implements interpreter.ActualCostEstimator. With nil, the cost of CEL applies.
func (c *callCosts) CallCost(function, _ string, args []ref.Val, _ ref.Val) *uint64 {
	const bytesPerUnit, longText, unitsPerNetwork = 64, 256, 2
	bytes := 0
	for _, arg := range args {
		text, _ := arg.(types.String)
		bytes += len(text)
	}
	var cost uint64
	switch {
	case function == overloads.Matches && c.patterns[args[1]] != nil:
		text, _ := args[0].(types.String)
		cost = 1 + uint64(c.patterns[args[1]].steps(string(text))/stepsPerUnit)
	case function == inNetworkFunction: // it parses each network again
		cost = uint64(bytes/bytesPerUnit + unitsPerNetwork*len(textsOf(args[1])))
	case bytes <= longText, function == operators.Add, function == operators.In, function == overloads.StartsWith, function == overloads.EndsWith:
		return nil
	default:
		cost = uint64(bytes / bytesPerUnit)
	}
	return &cost
}

// boundMatches compiles the patterns of an overload of matches. A match does not begin if it could exceed MaxCost.
func (c *callCosts) boundMatches(overload string) cel.ProgramOption {
	factory := func(call interpreter.InterpretableCall, source string) (interpreter.InterpretableCall, error) {
		p, err := compilePattern(source)
		if err != nil {
			return nil, err
		}
		if c.patterns == nil {
			c.patterns = map[ref.Val]*pattern{}
		}
		c.patterns[types.String(source)] = p
		return interpreter.NewCall(call.ID(), call.Function(), overload, call.Args(), func(args ...ref.Val) ref.Val {
			text, _ := args[0].(types.String)
			steps := p.steps(string(text))
			if steps > maxSteps {
				return types.NewErr("the text is too long for the cost limit of a pattern")
			}
			return types.Bool(steps > 0 && p.regexp.MatchString(string(text)))
		}), nil
	}
	return cel.OptimizeRegex(&interpreter.RegexOptimization{Function: overloads.Matches, OverloadID: overload, RegexIndex: 1, Factory: factory})
}

// boundSearches keeps indexOf and lastIndexOf from beginning far above MaxCost. Their time is the product of two lengths.
func boundSearches(env *cel.Env) cel.ProgramOption {
	const maxProduct = 200 * MaxCost // CEL counts a unit for each 10, and a character has up to 4 bytes
	return cel.CustomDecoratorV2(func(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := step.(interpreter.InterpretableCall)
		if !ok || call.Function() != "indexOf" && call.Function() != "lastIndexOf" {
			return step, nil
		}
		bindings, err := env.Functions()[call.Function()].Bindings()
		if err != nil {
			return nil, err
		}
		search := bindings[len(bindings)-1].Function // selects the overload by its arguments
		return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
			text, _ := args[0].(types.String)
			part, _ := args[1].(types.String)
			if int64(len(text))*int64(len(part)) > maxProduct {
				return types.NewErr("the texts are too long for the cost limit of a search")
			}
			return search(args...)
		}), nil
	})
}
