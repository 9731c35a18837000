"""The sans-I/O halves of the recipes: key layouts, transactions and state machines.

=====================  ==========================  ================================================
Feature                Here                        In ``aio`` and ``aio/recipes``
=====================  ==========================  ================================================
Locks, semaphores      lock_queue, claim_log       lock, claim, claim_key, reserved_key, sweeper,
                                                   key_deletion, hold
Elections              lock_queue, election_state  election, leader_task, term
Once per period        periods                     once
Job queues             job_keys, job_rules,        job_queue, job_claim, job_search, job_dedup,
                       job_bid, job_outlook,       job_loss
                       job_contention, job_overdue
Barriers, parties      lock_queue, barrier_rounds  barrier, barrier_waiter, party
Atomic updates         (operations/stm)            transaction, turns
Watch caches           mirroring                   mirror, live_view
Cluster mirrors        mirroring                   mirror_maker, mirror_copy, mirror_stop,
                                                   mirror_ttls, mirror_chain
Service discovery      discovery                   services, registration, presence
Dynamic configuration  configuration               settings, settings_callbacks, secret_resolver,
                                                   releases, release_*
=====================  ==========================  ================================================
"""
