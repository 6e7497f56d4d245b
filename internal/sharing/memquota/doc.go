// Package memquota divides the bounded tables of an enforcer among namespaces, and within a namespace among its
// limits. While a table has free room, any limit may use it. The rules apply only to a full table.
//
// # Entries that can be evicted
//
// A new counter replaces another one, see Table.Victim. Entries of deleted limits go first. Then the namespace with the
// most entries gives one up, so one with less than an equal part of the table loses nothing. Within it, the largest limit of
// the lowest tier gives way. A longer limit has a higher tier, see Claim. Each lower one keeps a reserve, so that a flood
// of a long limit cannot switch it off.
//
// Among the entries that may go, the least valuable of a random sample does. The sample is complete however rare they are,
// unless the shard has too few. A growing table then keeps a valuable entry, and evicts more in other shards.
//
// # Entries that must stay
//
// A slot or a lease cannot be taken back, so a namespace must leave room for others in advance, see Table.Admits. The more
// it has, the more it must leave: these are the dynamic thresholds of Choudhury and Hahne (1998). One namespace can fill
// the nominal size of the table, and a second one can then add a third of that. In the largest namespace, entries of lower
// tiers do not count against a limit. In addition, each limit has a small part that it always gets.
//
// # Limits without a namespace
//
// Limits that callers send in descriptors name no namespace. They all count as one namespace with one limit.
package memquota
