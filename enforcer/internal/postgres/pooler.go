package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// A pooler in transaction mode lets clients take turns on a session of the server. Two enforcers could then hold the
// lock of one volume, and the settings of startSession would apply to other clients. No pooler tells its mode, so
// checkPooler marks the session and watches where the mark appears.

const errSharedSession = unsuitableError("a connection pooler shares sessions between clients: " +
	"set pool_mode = session and keep the default server_reset_query, or connect to PostgreSQL directly")

// pooledKey is the key of PgConn.CustomData that is true behind a pooler.
const pooledKey = "pooled"

// witnessTimeout bounds the second connection of checkPooler, which waits forever if the pooler has no free session.
// Larger: such a pooler delays each connection for longer. Smaller: the check of a distant one is less reliable.
const witnessTimeout = 2 * time.Second

// checkPooler returns errSharedSession unless conn has a session of its own. Other traffic can hide a shared session from
// one check. But marks stay in such sessions, so the enforcer's next connections find them.
func checkPooler(ctx context.Context, conn *pgconn.PgConn, config *pgconn.Config) error {
	if conn.CustomData()[pooledKey] != true {
		return nil
	}
	mark := rand.Text()
	for _, want := range []string{"", mark} {
		if err := replaceMark(ctx, conn, want, mark); err != nil {
			return err
		}
	}
	// Most poolers give the session that was used last to the next client.
	if witnessFindsMark(ctx, config) {
		return errSharedSession
	}
	return replaceMark(ctx, conn, mark, mark)
}

// witnessFindsMark reports whether a second connection gets a marked session. A failure proves nothing.
func witnessFindsMark(ctx context.Context, config *pgconn.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	config = config.Copy()
	config.ValidateConnect = nil
	witness, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return false
	}
	defer func() { _ = witness.Close(ctx) }()
	return errors.Is(replaceMark(ctx, witness, "", "witness"), errSharedSession)
}

// replaceMark marks the session. It returns errSharedSession if the previous mark was not the wanted one.
func replaceMark(ctx context.Context, conn *pgconn.PgConn, want, mark string) error {
	const sql = "SELECT coalesce(current_setting('sluice.mark', true), ''), set_config('sluice.mark', $1, false)"
	result := conn.ExecParams(ctx, sql, [][]byte{[]byte(mark)}, nil, nil, nil).Read()
	if result.Err == nil && (len(result.Rows) != 1 || string(result.Rows[0][0]) != want) {
		return errSharedSession
	}
	return result.Err
}
