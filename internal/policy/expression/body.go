package expression

import (
	"errors"
	"strconv"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/types"
)

// holdWithoutBody makes a condition true if it reads a field of an unknown body, so that its limit applies.
func holdWithoutBody(c *compiled[bool]) {
	native := c.native
	interpreted := c.cel
	if native != nil {
		c.native = func(in *Input) bool {
			in.noBody = false
			return native(in) || in.noBody
		}
		return
	}
	c.cel = func(in *Input) (bool, error) {
		in.noBody = false
		holds, err := interpreted(in)
		if in.noBody {
			return true, nil
		}
		return holds, err
	}
}

var errNoBody = errors.New("the body of the request is unknown")

// EvalWithBody is Eval, but fails if the condition reads a field of an unknown body.
func (b *Bool) EvalWithBody(in *Input) (bool, error) {
	holds, err := b.Eval(in)
	if b.reads.JSON && in.noBody {
		return false, errNoBody
	}
	return holds, err
}

// declareNesting makes request.json['a']['b'][0] mean request.json['a.b.0'].
func declareNesting() cel.EnvOption {
	return cel.Macros(cel.GlobalMacro(operators.Index, 2, func(f cel.MacroExprFactory, _ ast.Expr, args []ast.Expr) (ast.Expr, *common.Error) {
		if args[0].Kind() != ast.CallKind || args[0].AsCall().FunctionName() != operators.Index {
			return nil, nil
		}
		outer := args[0].AsCall().Args()
		parent, named := literalString(outer[1])
		child, literal := literalString(args[1])
		if position, ok := literalInt(args[1]); ok {
			child = strconv.FormatInt(position, 10)
			literal = true
		}
		if !named || !literal || !isBody(outer[0]) {
			return nil, nil
		}
		return f.NewCall(operators.Index, outer[0], f.NewLiteral(types.String(parent+"."+child))), nil
	}))
}

// isBody reports whether an unchecked expression is request.json.
func isBody(e ast.Expr) bool {
	variable, name, ok := member(e)
	return ok && variable+"."+name == variableNames[JSON]
}
