package ring

// NewTableWithin is like NewTable, with another quota of partitions for each member.
var NewTableWithin = newTable
