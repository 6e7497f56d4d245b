package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

const wholePool = "ignored: the command covers all policies of the pool, in any `namespace`"

var backupCommand = command{
	name:     "backup",
	summary:  "write the usage of long limits and budgets to a file",
	complete: completeFiles,
	usage: `Writes the usage records of a pool to a file: what each client has used of long limits and
budgets, and its open holds. The pool goes on working. Limits that refill within a minute,
Local and FairShare limits, and requests in flight have no records.

Two enforcers keep each record, so the backup fails if more than one enforcer is missing.
FILE has the secret that the pool hashes its clients with, so only you can read it. Keep it
as you keep a key.

If FILE exists, it must be a backup, and only a complete one replaces it. A backup with
records is never replaced by one without records, or by one of another pool.

Usage:
  kubectl sluice backup FILE [flags]

Examples:
  kubectl sluice backup usage.backup
  kubectl sluice backup usage.backup --pool billing
  kubectl sluice backup usage.backup --enforcer http://127.0.0.1:9091,http://127.0.0.1:9092  # through tunnels
`,
	namespace: wholePool,
	read: func(*pflag.FlagSet) func([]string) (plugin.Command, error) {
		return func(args []string) (plugin.Command, error) {
			file, err := fileIn(args)
			return plugin.Backup{File: file}, err
		}
	},
}

var restoreCommand = command{
	name:     "restore",
	summary:  "merge such a file into a pool",
	complete: completeFiles,
	usage: `Merges a backup into a pool, and returns when two enforcers have each record. Later usage and
later resets stay in force, and restoring twice changes nothing. A file that is incomplete
or damaged is rejected before anything changes.

A new pool first takes the hash seed of the backup. Its own usage then no longer counts, so
the command stops if the pool already has usage records, unless you add --replace. It asks
before it deletes spent credits. Records apply to limits with the same namespace, policy name
and limit name as before.

Usage:
  kubectl sluice restore FILE [flags]

Examples:
  kubectl sluice restore usage.backup
  kubectl sluice restore usage.backup --pool billing --replace
  kubectl sluice restore usage.backup --enforcer http://127.0.0.1:9091,http://127.0.0.1:9092  # through tunnels
`,
	namespace: wholePool,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var r plugin.Restore
		set.BoolVar(&r.Replace, "replace", false, "delete the usage records of the pool if it has another hash seed than the backup")
		set.BoolVar(&r.RefillCredits, "refill-credits", false, "let --replace delete the records of spent credits without asking")
		return func(args []string) (_ plugin.Command, err error) {
			r.File, err = fileIn(args)
			return r, err
		}
	},
}

// fileIn returns the only argument, which is the path of a backup.
func fileIn(args []string) (string, error) {
	if len(args) == 0 || args[0] == "" || args[0] == "-" {
		return "", errors.New("name the file of the backup, such as usage.backup")
	}
	return args[0], atMost(args, 1, "FILE")
}

// mustFinish reports whether an interrupted command has failed. An interrupt is the normal end of others, such as top.
func mustFinish(c plugin.Command) bool {
	switch c.(type) {
	case plugin.Backup, plugin.Restore:
		return true
	}
	return false
}
