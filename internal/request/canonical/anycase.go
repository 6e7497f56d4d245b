package canonical

import (
	"net/url"
	"strings"
)

// GetAnyCase implements request.CaseFolder.
func (q Query) GetAnyCase(name string) string {
	for parameter := range strings.SplitSeq(string(q), "&") {
		key, _, _ := strings.Cut(parameter, "=")
		if key, err := url.QueryUnescape(key); err == nil && strings.EqualFold(key, name) {
			if value := Query(parameter).Get(key); value != "" {
				return value
			}
		}
	}
	return ""
}

// MaxNames implements request.CaseFolder.
func (q Query) MaxNames() int { return strings.Count(string(q), "&") + 1 }
