package expression

import (
	"unsafe"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// networkFunction is text.network(bits6) and text.network(bits4, bits6). It returns the network
// of an address, such as 2001:db8:1:2::/64 or 203.0.113.0/24. A customer has at least 2^64 IPv6
// addresses, and could avoid a limit for each address.
const networkFunction = "network"

// network has the prefix lengths of the networks.
type network struct {
	bits4 int // for IPv4; 0 returns the whole address
	bits6 int // for IPv6
}

// networkOf returns the arguments of a call of networkFunction, if they are literals.
func networkOf(call ast.CallExpr) (n network, ok bool) {
	var bits [2]int
	args := call.Args()
	for i, arg := range args {
		value, ok := literalInt(arg)
		if !ok {
			return network{}, false
		}
		bits[i] = int(value)
	}
	if len(args) == 1 {
		return network{bits6: bits[0]}, true
	}
	return network{bits4: bits[0], bits6: bits[1]}, true
}

// checkNetwork checks the arguments, so that no call fails for a request.
func checkNetwork(tree *ast.AST, e ast.Expr) error {
	call := e.AsCall()
	n, ok := networkOf(call)
	switch both := len(call.Args()) == 2; {
	case !ok:
		return errorAt(tree, e, "the bits of network must be literals: write network(64) or network(24, 64)")
	case n.bits6 < 1 || n.bits6 > 128:
		return errorAt(tree, e, "an IPv6 network has 1 to 128 bits, not %d: write network(64)", n.bits6)
	case both && (n.bits4 < 1 || n.bits4 > 32):
		return errorAt(tree, e, "an IPv4 network has 1 to 32 bits, not %d: write network(24, 64)", n.bits4)
	case !both && n.bits6 <= 32:
		return errorAt(tree, e, "network(%d) applies to IPv6 only: write network(%d, 64) to set the bits of IPv4 too", n.bits6, n.bits6)
	}
	return nil
}

// appendTo appends the network of an address to out. If the text is not an address, it returns
// false and appends nothing.
func (n network) appendTo(out []byte, text string) (_ []byte, ok bool) {
	address, ok := canonical.Address(text)
	if !ok {
		return out, false
	}
	bits := n.bits6
	if address.Is4() {
		bits = n.bits4
		if bits == 0 {
			return address.AppendTo(out), true
		}
	}
	prefix, err := address.Prefix(bits)
	return prefix.AppendTo(out), err == nil
}

// network returns the network of an address. The text is valid until Input.Reuse.
func (in *Input) network(n network, text string) string {
	if !in.spendOn(len(text)) {
		return ""
	}
	if in.networks == nil {
		in.networks = new([]byte)
	}
	begin := len(*in.networks)
	out, ok := n.appendTo(*in.networks, text)
	if !ok {
		return text
	}
	*in.networks = out
	return unsafe.String(&out[begin], len(out)-begin) // valid until Reuse
}

// nativeNetwork compiles a call of networkFunction.
func nativeNetwork(call ast.CallExpr) func(*Input) string {
	text := nativeString(call.Target())
	n, ok := networkOf(call)
	if text == nil || !ok {
		return nil
	}
	return func(in *Input) string { return in.network(n, text(in)) }
}

// declareNetwork declares networkFunction for the interpreter.
func declareNetwork() cel.EnvOption {
	call := func(args ...ref.Val) ref.Val {
		text, _ := args[0].(types.String)
		var bits [2]int
		for i, arg := range args[1:] {
			value, _ := arg.(types.Int)
			bits[i] = int(value)
		}
		n := network{bits4: bits[0], bits6: bits[1]}
		if len(args) == 2 {
			n = network{bits6: bits[0]}
		}
		if out, ok := n.appendTo(nil, string(text)); ok {
			return types.String(out)
		}
		return text
	}
	return cel.Function(
		networkFunction,
		cel.MemberOverload("string_network_int", []*cel.Type{cel.StringType, cel.IntType}, cel.StringType, cel.FunctionBinding(call)),
		cel.MemberOverload("string_network_int_int", []*cel.Type{cel.StringType, cel.IntType, cel.IntType}, cel.StringType, cel.FunctionBinding(call)),
	)
}
