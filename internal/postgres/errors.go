package postgres

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"
)

// Error codes of PostgreSQL.
const (
	undefinedTable        = "42P01"
	insufficientPrivilege = "42501"
	uniqueViolation       = "23505"
	duplicateSchema       = "42P06"
	duplicateTable        = "42P07"
	duplicateObject       = "42710"
	lockNotAvailable      = "55P03"
	deadlockDetected      = "40P01"
)

// maxDescription is the length of the longest description, in characters.
const maxDescription = 200

// Describe returns one short line about an error, for logs and status. It is the same for each retry that fails
// for the same reason, and never contains the password.
func Describe(err error) string {
	if err == nil {
		return ""
	}
	if connect, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return describeConnect(connect)
	}
	if problem := describeNetwork(err); problem != "" {
		return problem
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	if letters := []rune(line); len(letters) > maxDescription {
		return string(letters[:maxDescription-1]) + "…"
	}
	return line
}

// connectError hides the text of pgx's error, which quotes parts of the URL.
type connectError struct{ cause error }

func (e *connectError) Error() string { return describeConnect(e.cause) }
func (e *connectError) Unwrap() error { return e.cause }

// unsuitableError is the reason why enforcers cannot use a server that accepts them.
type unsuitableError string

func (e unsuitableError) Error() string { return string(e) }

// refusals replace the messages of a server that refuses a connection, which quote parts of the URL.
var refusals = map[string]string{
	"28P01":               "password authentication failed: check the user and the password",
	"28000":               "the server does not admit this user: check the role, sslmode, the client certificate and pg_hba.conf",
	"3D000":               "the database does not exist: create it, or correct the URL",
	insufficientPrivilege: "permission denied: grant the role CONNECT on the database",
	"53300":               "the server has too many connections",
	"57P03":               "the server is starting or shutting down",
	"42704":               "the server does not know a parameter of the URL",
	"22023":               "the server rejects the value of a parameter of the URL",
}

// describeConnect describes the attempt that got furthest. pgx makes several: for each address, with and without TLS.
func describeConnect(err error) string {
	if unsuitable, ok := errors.AsType[unsuitableError](err); ok {
		return string(unsuitable)
	}
	if state := code(err); state != "" {
		return cmp.Or(refusals[state], "the server refuses the connection: see its log") + " (SQLSTATE " + state + ")"
	}
	return cmp.Or(describeTLS(err), describeNetwork(err), "cannot connect: check the URL, and see the log of the server")
}

func describeTLS(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "the server's certificate is signed by an unknown authority: supply its CA as ca.crt or sslrootcert"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "the server's certificate is not for the host of the URL: use one of its names, or supply its CA as ca.crt or sslrootcert and write sslmode=verify-ca"
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		if invalid.Reason == x509.Expired {
			return "the server's certificate has expired, or is not valid yet"
		}
		return "the server's certificate is not valid"
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return "the server ends the TLS handshake: " + op.Err.Error()
	}
	// With sslmode=prefer, an attempt without TLS follows, and its error is the reason.
	if strings.HasSuffix(err.Error(), "server refused TLS connection") {
		return "the server does not offer TLS: turn it on, or change sslmode"
	}
	return ""
}

// describeNetwork omits addresses, which differ between retries. It returns "" for other errors.
func describeNetwork(err error) string {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		if dns.IsNotFound {
			return "the host of the URL is not in DNS"
		}
		return "cannot look up the host of the URL in DNS"
	}
	op, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded) || pgconn.Timeout(err) || isNetwork && op.Timeout():
		return "the database does not answer in time"
	case errors.Is(err, context.Canceled):
		return context.Canceled.Error()
	case isNetwork && op.Op == "dial":
		if errno, ok := errors.AsType[syscall.Errno](op); ok {
			return "cannot reach the database: " + errno.Error()
		}
		return "cannot reach the database"
	case isNetwork || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed):
		return "the connection to the database was lost"
	}
	return ""
}

// code returns the SQLSTATE of an error, or "" if it does not come from the server.
func code(err error) string {
	if server, ok := errors.AsType[*pgconn.PgError](err); ok {
		return server.Code
	}
	return ""
}
