// Package postgres connects enforcers with a PostgreSQL database. It has the schema, and keeps its tables small.
package postgres

import _ "github.com/jackc/pgx/v5" // the driver
