package admin

var (
	tableMissing  = desc("table_missing", "1 while the enforcer lacks a table that a policy reads. GET /v1/state and the status of the policy have the cause.", "namespace", "table")
	tableRows     = desc("table_rows", "Rows of a table. Absent while it is missing.", "namespace", "table")
	tableBytes    = desc("table_bytes", "Memory of a table, in bytes. Absent while it is missing.", "namespace", "table")
	tableSyncAge  = desc("table_sync_age_seconds", "Time since the enforcer last had the current rows of a table. It grows while the database is down, the table exceeds its budget, or its file is invalid. Absent while it is missing.", "namespace", "table")
	tableWriteAge = desc("table_write_age_seconds", "Time since a table or its file was last written. Use it to notice that the job which writes the table has stopped. Absent while it is missing.", "namespace", "table")
	withoutTable  = desc("checks_without_table_total", "Times that a limit could not be checked because its table was missing. For an Exact limit, onUnreachable has decided. Other limits have admitted the request.")
)

func (n *Counts) collectTables(out samples) {
	out.counter(withoutTable, float64(n.WithoutTable))
	for i := range n.Tables {
		t := &n.Tables[i]
		out.gauge(tableMissing, oneIf(t.Missing), t.Namespace, t.Name)
		if t.Missing {
			continue
		}
		out.gauge(tableRows, float64(t.Rows), t.Namespace, t.Name)
		out.gauge(tableBytes, float64(t.Bytes), t.Namespace, t.Name)
		out.gauge(tableSyncAge, max(0, n.Now.Sub(t.LastPoll).Seconds()), t.Namespace, t.Name)
		if !t.LastWrite.IsZero() {
			out.gauge(tableWriteAge, max(0, n.Now.Sub(t.LastWrite).Seconds()), t.Namespace, t.Name)
		}
	}
}
