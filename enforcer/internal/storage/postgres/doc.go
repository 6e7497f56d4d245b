// Package postgres connects enforcers with a PostgreSQL database. It has the schema, and keeps its tables small.
package postgres
