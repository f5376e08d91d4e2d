if(DEXLOCK_HAS_POSTGRESQL)
  dexlock_store_adapter(postgresql ${DEXLOCK_LIBPQ} dexlock_format)
endif()
