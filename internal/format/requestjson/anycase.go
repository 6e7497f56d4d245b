package requestjson

import "github.com/sluice-dev/sluice/internal/request"

// GetAnyCase implements request.CaseFolder.
func (p parameters) GetAnyCase(name string) string {
	if value := request.Values(p.query).GetAnyCase(name); value != "" {
		return value
	}
	return p.path.GetAnyCase(name)
}

// MaxNames implements request.CaseFolder.
func (p parameters) MaxNames() int { return len(p.query) + p.path.MaxNames() }
