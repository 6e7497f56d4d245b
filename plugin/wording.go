package plugin

// wording has the names by which errors refer to settings. A command has flags, and a test file has fields.
type wording struct {
	gateway       string // the setting itself
	withGateway   string
	withNamespace string
	andNamespace  string // follows the advice on how to write a target
	table         string // comes before the name of a table
	theTable      string // the setting that names its file
}

var (
	ofFlags = &wording{
		gateway:       "--gateway",
		withGateway:   "with --gateway",
		withNamespace: "with -n",
		andNamespace:  ", and the namespace with -n",
		table:         "--table ",
		theTable:      "the flag",
	}
	ofTestFile = &wording{
		gateway:       "gateway",
		withGateway:   "with the field gateway",
		withNamespace: "with the field namespace",
		theTable:      "the table",
	}
)
