package sierradb.client;

/** Lends connections to one node. Those of equal lenders can stand in for each other. */
interface Lender {
    /** Returns a connection that nobody else uses until it is given back. */
    Connection take(int timeoutMillis);

    void giveBack(Connection connection);

    /** Returns the pipelines to this node: those for appends, or those for reads. */
    Pipelines pipelines(boolean forAppends);
}
