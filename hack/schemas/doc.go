// Package schemas has tests that decode the files of config/proxies, and the hooks that the manager writes,
// with the API types of their products. It is a module of its own, so Sluice does not depend on those.
package schemas
