package importer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// nginx collects the limits of a configuration. Each set of limit_req directives becomes a domain. nginx
// inherits auth_request in the same way, so it still selects the requests.
type nginx struct {
	*Result
	*definitions
	blocks    []*nginxBlock
	access    nginxAccess
	redirects map[string]bool // the directives that may redirect a request inside nginx
}

type nginxBlock struct {
	source string
	path   string   // the blocks around it, and itself
	limits []string // the arguments of each limit_req
	dryRun bool

	inServer   bool
	isServer   bool
	serverName string
	access     inherited
	inner      []conflict // of the blocks inside, which would inherit an auth_request
}

// addNginx translates each main file. Any other file belongs to the first main file.
func (r *Result) addNginx(roots []nginxconf.Root) {
	var mains, others []nginxconf.Root
	for _, root := range roots {
		if root.IsMain() {
			mains = append(mains, root)
		} else {
			others = append(others, root)
		}
	}
	if len(mains) == 0 {
		r.addConfiguration(nginxconf.Root{}, others)
	}
	for _, main := range mains {
		r.addConfiguration(main, others)
		others = nil
	}
}

// addConfiguration translates a main file, which may be empty, and the files that no include names.
func (r *Result) addConfiguration(main nginxconf.Root, others []nginxconf.Root) {
	var http []*nginxconf.Directive
	var snippets [][]*nginxconf.Directive
	for _, root := range others {
		if slices.ContainsFunc(root.Directives, belongsInHTTP) {
			http = append(http, root.Directives...)
		} else {
			snippets = append(snippets, root.Directives)
		}
		if main.Path != "" && mentionsLimits(root.Directives) {
			r.note(differs, root.Path, "no include of %s names this file: delete its policies if nginx does not load it", main.Path)
		}
	}
	top := http
	if main.Path != "" {
		top = slices.Clone(main.Directives)
		i := slices.IndexFunc(top, func(d *nginxconf.Directive) bool { return d.Name == "http" })
		merged := *top[i]
		merged.Block = append(http, merged.Block...) // the settings of the main file win
		top[i] = &merged
	}
	n := &nginx{Result: r, definitions: newDefinitions(), access: nginxAccess{inParts: len(snippets) > 0}, redirects: map[string]bool{}}
	n.collect(slices.Concat(append(snippets, top)...))
	for _, directives := range append([][]*nginxconf.Directive{top}, snippets...) {
		n.walk(directives, nginxBlock{access: inherited{}})
	}
	n.translate()
}

func belongsInHTTP(d *nginxconf.Directive) bool {
	return slices.Contains([]string{"server", "upstream", "limit_req_zone", "limit_conn_zone", "map", "geo"}, d.Name)
}

func isServer(d *nginxconf.Directive) bool { return d.Name == "server" }

func mentionsLimits(directives []*nginxconf.Directive) bool {
	return slices.ContainsFunc(directives, func(d *nginxconf.Directive) bool { return d.Name == "limit_req" || mentionsLimits(d.Block) })
}

// walk reads a block. B has its name, and what it inherits.
func (n *nginx) walk(directives []*nginxconf.Directive, b nginxBlock) {
	var own []string
	inheritedDryRun := b.dryRun
	for _, d := range directives {
		source := d.File + b.path
		switch {
		case d.Name == "limit_req":
			own = append(own, strings.Join(d.Args, " "))
			b.limits = own
			b.source = source
		case d.Name == "limit_req_dry_run":
			b.dryRun = strings.EqualFold(d.Arg(0), "on")
		case accessEffects[d.Name] != "":
			n.access.set(&b, d.Name, strings.Join(d.Args, " "), source)
		default:
			n.noteDirective(source, d)
		}
	}
	changed := len(own) > 0 || len(b.limits) > 0 && b.dryRun != inheritedDryRun
	switch perServer := n.countsPerServer(b.limits); {
	case perServer && !b.inServer && slices.ContainsFunc(directives, isServer): // each server gets its own domain
	case changed || perServer && b.isServer:
		n.blocks = append(n.blocks, &b)
	}
	outer := len(n.access.all)
	for _, d := range directives {
		if d.Block != nil && slices.Contains([]string{"http", "stream", "server", "location", "if", "limit_except"}, d.Name) {
			n.walk(d.Block, b.enter(d))
		}
	}
	b.inner = n.access.all[outer:]
}

// enter returns the block of a directive in b.
func (b *nginxBlock) enter(d *nginxconf.Directive) nginxBlock {
	child := *b
	child.path += " > " + brief(d.String())
	child.isServer = isServer(d)
	if child.isServer {
		child.inServer = true
		if i := slices.IndexFunc(d.Block, func(d *nginxconf.Directive) bool { return d.Name == "server_name" }); i >= 0 {
			child.serverName = strings.ToLower(d.Block[i].Arg(0))
			child.path += " " + brief(child.serverName)
		}
	}
	child.source = d.File + child.path
	return child
}

var (
	// stockFile matches the files that come with nginx, and have neither limits nor authentication.
	stockFile = regexp.MustCompile(`(^|/)(mime\.types|(fastcgi|proxy|scgi|uwsgi)_params|fastcgi\.conf|modules(-enabled)?/\*\.conf)$`)
	luaLimit  = regexp.MustCompile(`resty\.(limit|global_throttle|redis\.ratelimit)`)
)

// noteDirective names a directive that matters to the limits, but is not translated.
func (n *nginx) noteDirective(source string, d *nginxconf.Directive) {
	switch {
	case d.Name == "limit_req_zone":
	case d.Name == "include" && !stockFile.MatchString(d.Arg(0)):
		n.access.inParts = true
		n.note(leftOut, source, "%s was not found, and may have limits or authentication: name its files with -f, or import the output of nginx -T", d)
	case d.Name == "limit_conn":
		n.note(leftOut, source, "limit_conn: %s", inFlightHint)
	case nginxLimit.MatchString(d.Name):
		n.note(leftOut, source, "a policy has no field for %s", d.Name)
	case strings.Contains(d.Name, "_by_lua") && luaLimit.MatchString(d.Lua+d.String()):
		n.note(leftOut, source, "%s has a limit in Lua: keep it, or write it by hand", d.Name)
	case d.Name == "try_files" || d.Name == "index" || d.Name == "error_page":
		n.redirects[d.Name] = true
	case slices.Contains(d.Args, "limit_req") || slices.Contains(d.Args, "limit_req_zone"):
		n.note(leftOut, source, `a limit is among the arguments of %s in line %d: add the missing ";"`, d.Name, d.Line)
	}
}
