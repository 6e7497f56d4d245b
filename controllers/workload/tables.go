package workload

import "k8s.io/apimachinery/pkg/api/resource"

// tableCopies is the peak memory of a table, in multiples of its size: the rows in force, those of a reload, and garbage.
const tableCopies = 3

// tableArgs returns a flag for each entry of spec.tables. A pool without tables gets none, because its image may be older.
func (in Input) tableArgs() (args []string) {
	for _, b := range in.Pool.Spec.Tables {
		args = append(args, "--table-budget="+b.Namespace+"="+b.MaxSize)
	}
	return args
}

// tableMebibytes returns the sum of the budgets in spec.tables.
func (in Input) tableMebibytes() (sum int64) {
	for _, b := range in.Pool.Spec.Tables {
		if size, err := resource.ParseQuantity(b.MaxSize); err == nil { // the CRD admits no other
			sum += size.Value() >> 20
		}
	}
	return sum
}
