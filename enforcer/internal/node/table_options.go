package node

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
)

const (
	// defaultTableBudget is the memory for the tables of a namespace in standalone mode, in bytes.
	defaultTableBudget = 256 << 20

	// minTableBudget rejects a size without a unit, and 256m, which is a fraction of a byte.
	minTableBudget = 1 << 20
)

// validateTables checks the options for spec.table.
func (o *Options) validateTables(wrong func(format string, args ...any)) {
	if _, err := tablefile.ParseFlags(o.Tables); err != nil {
		wrong("%w", err)
	}
	if _, err := parseTableBudgets(o.TableBudgets); err != nil {
		wrong("%w", err)
	}
	if len(o.Tables) > 0 && o.Policies == "" {
		wrong("--table needs --policies: the enforcers of a cluster read tables from their database, see kubectl sluice table load")
	}
	if len(o.TableBudgets) > 0 && !o.Postgres.on() && len(o.Tables) == 0 {
		wrong("--table-budget needs a database or a file: add --postgres-url, --postgres-url-file or --table, or remove it")
	}
}

// parseTableBudgets returns the bytes of each namespace.
func parseTableBudgets(values []string) (map[string]int64, error) {
	budgets := map[string]int64{}
	for _, value := range values {
		namespace, text, _ := strings.Cut(value, "=")
		size, err := resource.ParseQuantity(text)
		if _, invalid := tablefile.ParseName(namespace + "/name"); invalid != nil || err != nil || size.Value() < minTableBudget {
			return nil, fmt.Errorf("--table-budget %q: write a namespace and at least 1Mi, such as shop=256Mi", value)
		}
		if budgets[namespace] != 0 {
			return nil, fmt.Errorf("--table-budget has the namespace %s twice: remove one", namespace)
		}
		budgets[namespace] = size.Value()
	}
	return budgets, nil
}
