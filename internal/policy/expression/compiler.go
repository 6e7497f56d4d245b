package expression

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common"
	"github.com/google/cel-go/common/ast"
)

// MaxSource is the maximum length of an expression, in characters.
const MaxSource = 1024

// MaxCost is the maximum cost of one evaluation in the interpreter, in cost units of CEL. It
// takes about a millisecond. MaxCallCost bounds all evaluations of a call together.
const MaxCost = 10_000

// Compiler compiles expressions. The zero value is ready to use. A Compiler for many expressions
// is cheaper than one for each. It is not safe for concurrent use.
type Compiler struct {
	// DryRun checks and measures expressions without spending their memory. They cannot be evaluated.
	DryRun bool

	// Issuer selects the token that the next expressions read as jwt, see request.Claims.
	Issuer string

	// Table has the row that the next expressions read. With nil, they cannot read one.
	Table *Table

	env       *cel.Env // nil until the first expression
	estimates *cel.Env // env with substringEstimates
}

// Bool compiles a condition. The error is an *Error.
func (c *Compiler) Bool(source string) (*Bool, error) {
	e, root, err := compile(c, source, cel.BoolType, nativeBool)
	if err != nil {
		return nil, err
	}
	if e.reads.JSON && !c.DryRun {
		holdWithoutBody(&e)
	}
	requires := requirementsOf(root)
	for i := range requires {
		if l := &requires[i].Lookup; l.From == Claim {
			l.Issuer = c.Issuer
		}
	}
	return &Bool{e, requires}, nil
}

// String compiles an expression whose value is a text. The error is an *Error.
func (c *Compiler) String(source string) (*String, error) {
	e, root, err := compile(c, source, cel.StringType, nativeString)
	if err != nil {
		return nil, err
	}
	e.mistake = cmp.Or(e.mistake, keyMistake(root))
	form := keyFormOf(root)
	e.size.Memory += form.memory()
	return &String{e, form}, nil
}

// Int compiles an expression whose value is a number. Only these can read the response. The error is an *Error.
func (c *Compiler) Int(source string) (*Int, error) {
	e, root, err := compile(c, source, cel.IntType, nativeArithmetic)
	if err != nil {
		return nil, err
	}
	cost := &Int{compiled: e, numbers: numbersOf(root), measuresWork: e.reads.Usage || convertsResponse(root)}
	if e.lookups.Uses(UsageModel) {
		cost.models = textsIn(root)
		cost.size.Memory += int64(len(source) + stringHeaderBytes*cap(cost.models))
	}
	return cost, nil
}

// compile checks and compiles the source. Common shapes become native functions, and others a
// program for the interpreter.
func compile[T any](c *Compiler, source string, want *cel.Type, native func(ast.Expr) func(*Input) T) (compiled[T], ast.Expr, error) {
	tree, reads, err := c.check(source, want)
	if err != nil {
		return compiled[T]{}, nil, err
	}
	e := compiled[T]{source: source, reads: reads, lookups: lookupsOf(tree.NativeRep()), size: sizeOf(tree), mistake: mistakeIn(tree.NativeRep())}
	if c.DryRun {
		dropPatterns(tree)
	}
	root := tree.NativeRep().Expr()
	e.native = native(root)
	if e.native == nil {
		e.size.interpreted(c.estimates, tree)
		e.cel, err = interpret[T](c.env, tree)
	}
	if reads.JWT {
		issuer := c.Issuer
		e.before(func(in *Input) { in.issuer = issuer })
	}
	if reads.Row {
		e.selectTable(c.Table)
		e.columns = columnsOf(root)
	}
	if c.DryRun {
		e.native = nil
		e.cel = nil
	}
	return e, root, err
}

// before makes the expression prepare its input first.
func (c *compiled[T]) before(prepare func(*Input)) {
	native := c.native
	interpreted := c.cel
	if native != nil {
		c.native = func(in *Input) T {
			prepare(in)
			return native(in)
		}
		return
	}
	c.cel = func(in *Input) (T, error) {
		prepare(in)
		return interpreted(in)
	}
}

// check parses the source, checks its types, and rejects expressions without a bounded cost.
func (c *Compiler) check(source string, want *cel.Type) (*cel.Ast, Reads, error) {
	if n := utf8.RuneCountInString(source); n > MaxSource {
		return nil, Reads{}, &Error{Message: fmt.Sprintf("the expression has %d characters: use at most %d", n, MaxSource)}
	}
	if !utf8.ValidString(source) {
		return nil, Reads{}, &Error{Message: "the expression is not UTF-8: use UTF-8"}
	}
	if err := c.prepare(); err != nil {
		return nil, Reads{}, &Error{Message: err.Error()}
	}
	tree, issues := c.env.Compile(source)
	if issues.Err() != nil {
		return nil, Reads{}, firstIssue(source, issues)
	}
	checked := tree.NativeRep()
	if err := checkBounded(checked); err != nil {
		return nil, Reads{}, err
	}
	if got := tree.OutputType(); !got.IsExactType(want) {
		return nil, Reads{}, errorAll(checked, "this is of type %s: write an expression of type %s", got, want)
	}
	reads, err := readsOf(checked, want == cel.IntType)
	if err != nil {
		return nil, Reads{}, err
	}
	if reads.Row && c.Table == nil {
		return nil, Reads{}, errorAll(checked, "only the limits of a policy with spec.table can read row: add spec.table, or read something else")
	}
	cost, err := c.estimates.EstimateCost(tree, sizes{})
	if err == nil && cost.Min > MaxCost {
		err = errorAll(checked, "this costs at least %d units of work: simplify it to %d or fewer", cost.Min, MaxCost)
	}
	return tree, reads, err
}

// dashedName matches a name that needs brackets, as in request.headers.x-api-key.
var dashedName = regexp.MustCompile(`\b((?:request|response)\.(?:headers|trailers|query|cookies|json)|descriptor|jwt|row)\.(\w+(?:-\w+)+)`)

// firstIssue returns the first error that CEL found in the source.
func firstIssue(source string, issues *cel.Issues) *Error {
	all := issues.Errors()
	if len(all) == 0 {
		return &Error{Message: issues.String()}
	}
	if at := dashedName.FindStringSubmatchIndex(source); at != nil && !strings.Contains(source[:at[0]], "\n") {
		variable, name := source[at[2]:at[3]], source[at[4]:at[5]]
		if placeOf(variable).hasHeaders() {
			name = strings.ToLower(name)
		}
		return &Error{Line: 1, Column: utf8.RuneCountInString(source[:at[0]]) + 1, Message: fmt.Sprintf("CEL reads the dash in this name as a minus: write %s['%s']", variable, name)}
	}
	first := all[0]
	message, _, _ := strings.Cut(first.Message, " expecting {") // the rest is a list of all tokens
	if cut, found := strings.CutSuffix(message, " (in container '')"); found {
		message = cut
		if name, found := strings.CutPrefix(message, "undeclared reference to "); found {
			name = strings.Trim(name, "'")
			if strings.HasPrefix(textAt(source, first.Location), "(") {
				message = notAvailable(name)
			} else {
				message = fmt.Sprintf("undeclared reference to '%s': expressions see %s", wholeName(source, first.Location, name), variables)
			}
		}
	}
	return &Error{Line: max(1, first.Location.Line()), Column: first.Location.Column() + 1, Message: message}
}

// wholeName returns the name at a place in the source. For request.hedaers, CEL reports the
// variable request, but the part after the dot is wrong.
func wholeName(source string, at common.Location, name string) string {
	if !strings.Contains(variables, name+".") {
		return name
	}
	rest := textAt(source, at)
	end := strings.IndexFunc(rest, func(r rune) bool { return r != '.' && r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if end >= 0 {
		rest = rest[:end]
	}
	if strings.HasPrefix(rest, name+".") {
		return rest
	}
	return name
}

// textAt returns the rest of the line at a place in the source. For a call, CEL returns the place
// of the bracket.
func textAt(source string, at common.Location) string {
	lines := strings.Split(source, "\n")
	if at.Line() < 1 || at.Line() > len(lines) {
		return ""
	}
	line := []rune(lines[at.Line()-1])
	return string(line[min(at.Column(), len(line)):])
}

// errorAt returns an error at the place of e in the source. For an operation this is the
// operator, and for a call the bracket.
func errorAt(tree *ast.AST, e ast.Expr, format string, args ...any) *Error {
	line, column := place(tree, e)
	return &Error{Line: line, Column: column, Message: fmt.Sprintf(format, args...)}
}

// errorAll returns an error of the whole expression, at its beginning.
func errorAll(tree *ast.AST, format string, args ...any) *Error {
	fault := errorAt(tree, tree.Expr(), format, args...)
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.AllMatcher()) {
		line, column := place(tree, e)
		if line < fault.Line || line == fault.Line && column < fault.Column {
			fault.Line = line
			fault.Column = column
		}
	}
	return fault
}

// place returns the line and column of e, from 1.
func place(tree *ast.AST, e ast.Expr) (line, column int) {
	at := tree.SourceInfo().GetStartLocation(e.ID())
	column = at.Column()
	if e.Kind() == ast.IdentKind {
		column -= max(0, strings.IndexByte(e.AsIdent(), '.')) // CEL returns the place of the dot
	}
	return max(1, at.Line()), max(0, column) + 1
}

// prepare creates the environments at their first use.
func (c *Compiler) prepare() (err error) {
	if c.estimates != nil {
		return nil
	}
	if c.env, err = newEnvironment(); err != nil {
		return err
	}
	c.estimates, err = c.env.Extend(substringEstimates())
	return err
}
