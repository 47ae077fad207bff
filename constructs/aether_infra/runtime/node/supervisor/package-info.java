/**
 * The supervisor of a node. It runs beside Aether, in a JVM of its own, and uses none of Aether's classes.
 *
 * <ul>
 *   <li>{@code Watcher} observes the node and its peers, and carries out the decisions of {@code Decider}, {@code Formation}
 *       and {@code Gates}. Those are pure functions of one {@code Snapshot}.
 *   <li>{@code Keeper} saves the applications. On the leader, it carries out a {@code Plan} that restores them.
 *   <li>{@code Reporter} sends test writes, and publishes problems and metrics.
 *   <li>{@code Feed} gives the workers the record and the JARs.
 * </ul>
 *
 * <p>On a worker, {@code Worker} makes the watcher's decisions, {@code Subscriber} reads the feed, and {@code Follower} takes the
 * place of the keeper.
 *
 * <p>Each part has a thread, so that a hung disk or a slow request delays only one. They share a {@code Status}.
 */
package aetherinfra.supervisor;
