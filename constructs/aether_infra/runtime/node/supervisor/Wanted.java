package aetherinfra.supervisor;

import module java.base;

/**
 * The applications that a worker should run.
 *
 * @param epoch that of the core nodes at the last time that they had this generation
 * @param kept the applications that the core nodes have lost, instead of deleting them
 */
record Wanted(long generation, long epoch, Map<String, Version> versions, Set<String> kept) {
    static final Wanted UNKNOWN = new Wanted(-1, 0, Map.of(), Set.of());

    /** A record that is not applied can still be undone, so only a worker that has none accepts it. */
    Wanted accept(Offer offer) {
        long offered = offer.record().generation();
        if (offered == generation) {
            return new Wanted(generation, offer.epoch(), versions, kept);
        }
        if (offered < generation || !(offer.isApplied() || generation < 0)) {
            return this;
        }
        // Core nodes with a new epoch may have lost their volumes. No new generation is lower than its epoch, so a lower one
        // has come from those volumes.
        boolean descends = offer.epoch() == epoch || offered < offer.epoch();
        var next = Version.listCurrent(offer.record());
        var lost = versions.keySet().stream().filter(name -> !next.containsKey(name) && (!descends || kept.contains(name))).toList();
        lost.forEach(name -> next.put(name, versions.get(name)));
        return new Wanted(offered, offer.epoch(), next, Set.copyOf(lost));
    }
}
