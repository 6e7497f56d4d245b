package expression

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// inNetworkFunction is text.inNetwork('10.0.0.0/8') and text.inNetwork(['10.0.0.0/8', 'fc00::/7']).
const inNetworkFunction = "inNetwork"

// errNoAddress makes inNetworkFunction fail, so that its limit applies whether the condition selects a network or exempts it.
var errNoAddress = errors.New("inNetwork needs an IP address, and the request has none")

// ParseNetwork reads a network in CIDR notation. An IPv4 network that is written as IPv6 is IPv4.
func ParseNetwork(text string) (_ netip.Prefix, ok bool) {
	const wrapper = 96 // bits before an IPv4 address that is written as IPv6
	n, err := netip.ParsePrefix(text)
	if inner := canonical.Unwrap(n.Addr()); inner.Is4() && n.Bits() >= wrapper {
		n = netip.PrefixFrom(inner, n.Bits()-wrapper)
	}
	return n, err == nil
}

// networkTexts returns the argument of inNetworkFunction, if it has only literals.
func networkTexts(call ast.CallExpr) (_ []string, ok bool) {
	if text, ok := literalString(call.Args()[0]); ok {
		return []string{text}, true
	}
	return literals(call.Args()[0], literalString)
}

// checkInNetwork requires valid literals, so that no client can choose a network.
func checkInNetwork(tree *ast.AST, e ast.Expr) error {
	arg := e.AsCall().Args()[0]
	texts, ok := networkTexts(e.AsCall())
	if !ok || len(texts) == 0 {
		return errorAt(tree, arg, "the networks of inNetwork must be literals: write inNetwork('10.0.0.0/8') or inNetwork(['10.0.0.0/8', 'fc00::/7'])")
	}
	for _, text := range texts {
		if _, ok := ParseNetwork(text); ok {
			continue
		}
		if address, ok := canonical.Address(text); ok {
			return errorAt(tree, arg, "%s is an address: write '%s/%d'", quote(text), address, address.BitLen())
		}
		return errorAt(tree, arg, "%s is no network: write an address and its bits, such as '10.0.0.0/8' or '2001:db8::/32'", quote(text))
	}
	return nil
}

func parseNetworks(texts []string) []netip.Prefix {
	all := make([]netip.Prefix, len(texts))
	for i, text := range texts {
		all[i], _ = ParseNetwork(text) // checkInNetwork has reported the error
	}
	return all
}

func inNetworks(text string, networks []netip.Prefix) (bool, error) {
	address, ok := canonical.Address(text)
	if !ok {
		return false, errNoAddress
	}
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(address) }), nil
}

// nativeInNetwork compiles a call of inNetworkFunction.
func nativeInNetwork(call ast.CallExpr) func(*Input) bool {
	text := nativeString(call.Target())
	if text == nil {
		return nil
	}
	texts, _ := networkTexts(call)
	networks := parseNetworks(texts)
	return func(in *Input) bool {
		s := text(in)
		if !in.spendOn(len(s)) {
			return false
		}
		found, err := inNetworks(s, networks)
		if err != nil {
			in.fail(err)
		}
		return found
	}
}

// declareInNetwork declares inNetworkFunction for the interpreter.
func declareInNetwork() cel.EnvOption {
	call := cel.BinaryBinding(func(target, argument ref.Val) ref.Val {
		text, _ := target.(types.String)
		found, err := inNetworks(string(text), parseNetworks(textsOf(argument)))
		if err != nil {
			return types.WrapErr(err)
		}
		return types.Bool(found)
	})
	return cel.Function(
		inNetworkFunction,
		cel.MemberOverload("string_inNetwork_string", []*cel.Type{cel.StringType, cel.StringType}, cel.BoolType, call),
		cel.MemberOverload("string_inNetwork_list", []*cel.Type{cel.StringType, cel.ListType(cel.StringType)}, cel.BoolType, call),
	)
}

// textsOf returns a text, or the texts of a list.
func textsOf(value ref.Val) (all []string) {
	list, ok := value.(traits.Lister)
	if !ok {
		text, _ := value.(types.String)
		return []string{string(text)}
	}
	for items := list.Iterator(); items.HasNext() == types.True; {
		all = append(all, textsOf(items.Next())...)
	}
	return all
}
