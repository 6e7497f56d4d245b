// Package postgres connects enforcers with a PostgreSQL database. It has the schema, and keeps its tables small.
// schema.sql shows the result of all migrations.
package postgres
